//! Keys that sign through a program.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ml_dsa::MlDsa44;
use tempfile::TempDir;

use crate::keys::verifier::subject_public_key_info;
use crate::keys::{KeyStore, KeyStoreError, MlDsaVerifier, SigningKey, StoredSecret};
use crate::values::key::{KeyAlgorithm, SignatureVerifier as _};

const TEST_MESSAGE: &[u8] = b"althing/signer-test/v1\n";

/// A simulated hardware token: a key outside the store, and a signer program that each test scripts. The program runs
/// in `dir`.
struct Token {
    dir: TempDir,
    key: SigningKey,
    store: KeyStore,
}

impl Token {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let token = Self {
            store: KeyStore::new(dir.path().join("keys")),
            key: SigningKey::from_seed(KeyAlgorithm::MlDsa44, &[1; 32]).unwrap(),
            dir,
        };

        // Another process writes the program. A file that this one has open for writing may fail to run.
        token.write("source", "#!/bin/sh\ncd \"${0%/*}\"\n. ./behaviour\n");
        let mut install = Command::new("install");
        install.arg(token.path("source")).arg(token.program());
        assert!(install.status().unwrap().success());

        token.write("public", subject_public_key_info(token.key.public_key()));
        token.write("behaviour", "cat signature");
        token.prepare_signature_of(TEST_MESSAGE);
        token
    }

    fn imported() -> Self {
        let token = Self::new();
        token.import().unwrap();
        token
    }

    fn import(&self) -> Result<(), KeyStoreError> {
        self.store
            .import_with_signer("ada", &self.path("public"), &self.program())
            .map(drop)
    }

    fn load(&self) -> Result<SigningKey, KeyStoreError> {
        self.store
            .load("ada", || panic!("there is no passphrase to ask for"))
    }

    /// The name has shell metacharacters, so the program would not be found if it were run through a shell.
    fn program(&self) -> PathBuf {
        self.path("sign; $it")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path(name), content).unwrap();
    }

    fn prepare_signature_of(&self, message: &[u8]) {
        let signature = self.key.sign_message(message).unwrap();
        self.write("signature", signature.as_bytes());
    }

    fn edit_signer_file(&self, from: &str, to: &str) {
        let text = fs::read_to_string(self.path("keys/ada.signer.json")).unwrap();
        assert!(text.contains(from), "{text}");
        self.write("keys/ada.signer.json", text.replacen(from, to, 1));
    }
}

#[test]
fn the_program_gets_the_name_the_message_and_its_mu() {
    let token = Token::imported();
    // More than a pipe holds.
    let message: Vec<u8> = (0..300_000_u32).map(|index| index as u8).collect();
    token.prepare_signature_of(&message);
    token.write(
        "behaviour",
        "cat >message; printf %s \"$1\" >name; printf %s \"$2\" >mu; cat signature",
    );

    let signature = token.load().unwrap().sign_message(&message).unwrap();
    assert!(MlDsaVerifier.verify(token.key.public_key(), &message, &signature));
    assert!(fs::read(token.path("message")).unwrap() == message);
    assert_eq!(fs::read(token.path("name")).unwrap(), b"ada");

    // Another implementation accepts the same signature for μ alone.
    let mu = STANDARD
        .decode(fs::read(token.path("mu")).unwrap())
        .unwrap();
    let public = token.key.public_key().as_bytes().try_into().unwrap();
    let signature = ml_dsa::Signature::<MlDsa44>::try_from(signature.as_bytes()).unwrap();
    assert!(
        ml_dsa::VerifyingKey::<MlDsa44>::decode(public)
            .verify_mu(mu.as_slice().try_into().unwrap(), &signature)
    );
}

#[test]
fn only_a_valid_signature_from_a_program_that_succeeds_is_used() {
    let token = Token::imported();
    token.edit_signer_file("\": 30", "\": 600");
    let message = vec![7; 300_000];
    token.prepare_signature_of(&message);
    let stranger = SigningKey::from_seed(KeyAlgorithm::MlDsa44, &[2; 32]).unwrap();
    token.write("other", stranger.sign_message(&message).unwrap().as_bytes());

    let key = token.load().unwrap();
    for (behaviour, expected) in [
        ("cat signature", None),
        ("exec <&-; sleep 0.1; cat signature", None),
        ("base64 <signature", None),
        ("head -c 1000000 /dev/zero >&2; cat signature", None),
        // An agent that keeps the pipes open for as long as the test runs.
        (
            "while [ -e source ]; do sleep 0.1; done & cat signature",
            None,
        ),
        ("cat other", Some("is not valid for the key ada")),
        ("cat signature; echo", Some("it printed 2421 bytes")),
        ("echo 'No slot' >&2", Some("it printed 0 bytes: No slot")),
        ("cat signature; exit 1", Some("failed (exit status: 1)")),
        (
            "printf 'PIN\\n\\033locked\\n' >&2; exit 3",
            Some("failed (exit status: 3): PIN locked"),
        ),
        ("kill -9 $$", Some("SIGKILL")),
    ] {
        token.write("behaviour", behaviour);
        match (key.try_sign_message(&message), expected) {
            (Ok(_), None) => {}
            (Err(error), Some(expected)) => {
                assert_eq!(error.code(), "key.signer");
                assert!(error.to_string().contains(expected), "{error}");
            }
            (result, _) => panic!("{behaviour}: {:?}", result.map(drop)),
        }
    }
}

#[test]
fn a_program_that_does_not_finish_is_killed() {
    let token = Token::imported();
    token.edit_signer_file("\": 30", "\": 2");
    let key = token.load().unwrap();

    for endless in ["sleep 1000", "yes"] {
        token.write("behaviour", format!("echo $$ >pid; exec {endless}"));
        let error = key.try_sign_message(b"yes").unwrap_err();
        assert!(error.to_string().ends_with("within 2 s"), "{error}");

        // On a very busy machine, the time may be up before the program's first line.
        if let Ok(pid) = fs::read_to_string(token.path("pid"))
            && let Ok(pid) = pid.trim().parse()
        {
            let pid = rustix::process::Pid::from_raw(pid).unwrap();
            assert!(rustix::process::test_kill_process(pid).is_err());
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_prompt_that_the_program_has_started_is_ended_too() {
    use std::sync::mpsc;
    use std::thread;
    use std::time::Duration;

    let token = Token::imported();
    token.edit_signer_file("\": 30", "\": 3");
    // The pipe reaches its end once nothing has it open for writing.
    token.write(
        "behaviour",
        "sh -c 'sleep 1000 3>prompt; exit'; cat signature",
    );
    let mut mkfifo = Command::new("mkfifo");
    assert!(mkfifo.arg(token.path("prompt")).status().unwrap().success());
    let (ended, prompt_end) = mpsc::channel();
    let prompt = token.path("prompt");
    thread::spawn(move || ended.send(fs::read(prompt)));

    assert!(token.load().unwrap().sign_message(b"yes").is_err());
    assert!(prompt_end.recv_timeout(Duration::from_secs(60)).is_ok());
}

#[test]
fn nothing_is_stored_unless_the_program_signs_for_the_key() {
    let token = Token::new();
    token.prepare_signature_of(b"something else");
    assert_eq!(token.import().unwrap_err().code(), "key.signer");
    let absent =
        token
            .store
            .import_with_signer("ada", &token.path("public"), &token.path("absent"));
    assert_eq!(absent.unwrap_err().code(), "key.signer");
    assert!(!token.path("keys").exists());

    token.prepare_signature_of(TEST_MESSAGE);
    token.import().unwrap();
    assert_eq!(token.import().unwrap_err().code(), "key.exists");
}

#[test]
fn the_store_has_a_machine_key_and_no_voting_secret() {
    let token = Token::imported();
    let stored = token.store.list().unwrap().remove(0);
    assert_eq!(stored.export.key, *token.key.public_key());
    assert_eq!(stored.secret, StoredSecret::Missing);
    let program = token.store.signer_program("ada").unwrap();
    assert_eq!(program, Some(token.program()));

    let machines = token.store.machine_keys();
    let machine_key = machines.load("ada", || Ok(None)).unwrap();
    assert_eq!(
        stored.export.machine_key.as_ref(),
        Some(machine_key.public_key())
    );
    assert_eq!(machines.signer_program("ada").unwrap(), None);

    let key = token.load().unwrap();
    assert!(key.to_pkcs8_der().is_err());
    let refused = token.store.set_passphrase("ada", &key, None).unwrap_err();
    assert!(refused.to_string().contains("signer program"), "{refused}");
    assert!(!token.path("keys/ada.pem").exists());
}

#[test]
fn a_public_key_is_read_as_tools_and_editors_save_it() {
    let der = subject_public_key_info(Token::new().key.public_key());
    let raw = Token::new().key.public_key().as_bytes().to_vec();
    let base64 = STANDARD.encode(&der);
    let (start, end) = base64.split_at(64);
    let pem = format!("-----BEGIN PUBLIC KEY-----\n{start}\n{end}\n-----END PUBLIC KEY-----\n");

    for (content, expected) in [
        (der.clone(), Ok(())),
        (format!("{base64}\n").into_bytes(), Ok(())),
        (pem.clone().into_bytes(), Ok(())),
        (
            format!("\u{feff}Slot 0\n{pem}\n")
                .replace('\n', "\r\n")
                .into_bytes(),
            Ok(()),
        ),
        (raw.clone(), Ok(())),
        (STANDARD.encode(&raw).into_bytes(), Ok(())),
        (raw[1..].to_vec(), Err("key.malformed")),
        (vec![7; raw.len()], Err("key.signer")),
        (der[..der.len() - 1].to_vec(), Err("key.malformed")),
        (
            pem.replace("PUBLIC", "PRIVATE").into_bytes(),
            Err("key.malformed"),
        ),
        (Vec::new(), Err("key.malformed")),
    ] {
        let token = Token::new();
        token.write("public", &content);
        assert_eq!(token.import().map_err(|error| error.code()), expected);
    }
}

#[test]
fn a_signer_file_that_is_unclear_or_open_to_others_runs_nothing() {
    for (from, to, expected) in [
        ("{", "\u{feff}{\r\n", Ok(())),
        ("\"version\": 1", "\"version\": 2", Err("key.malformed")),
        ("\": \"/", "\": \"", Err("key.malformed")),
        ("\": 30", "\": 0", Err("key.malformed")),
        ("timeout_seconds", "timeout", Err("key.malformed")),
    ] {
        let token = Token::imported();
        token.edit_signer_file(from, to);
        let loaded = token.load().map(drop).map_err(|error| error.code());
        assert_eq!(loaded, expected, "{to}");
    }

    let token = Token::imported();
    let file = token.path("keys/ada.signer.json");
    fs::set_permissions(file, Permissions::from_mode(0o666)).unwrap();
    assert_eq!(token.load().unwrap_err().code(), "key.permissions");
}
