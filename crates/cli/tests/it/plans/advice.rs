//! A month of releases, seen from a laptop, a server without a voting key and an auditor's export. Every command that
//! the program suggests is run on a copy of that machine, and must be accepted. Only if the screen says to sign elsewhere
//! is a signing command run on the laptop instead.

use std::collections::BTreeSet;
use std::fs;

use crate::harness::{KEYS, Place, Ran, Says as _, copy_dir, new_key};

const PRODUCTION: &str = "fraud --context env=prod --context version=1";

struct Month {
    group: Place,
    /// The first word of each suggestion that was tried.
    tried: BTreeSet<String>,
    faults: Vec<String>,
}

fn copy_of(place: &Place) -> Place {
    let copy = Place::empty();
    copy_dir(place.dir.path(), copy.dir.path());
    copy
}

fn without_keys(place: &Place, members: &[&str]) -> Place {
    let copy = copy_of(place);
    for member in members {
        for suffix in ["pem", "pub.json"] {
            fs::remove_file(copy.path(&format!("{KEYS}/{member}.{suffix}"))).unwrap();
        }
    }
    copy
}

/// The commands on a screen. Each ends at a backtick or with its line.
fn suggestions(screen: &str) -> impl Iterator<Item = &str> {
    let starts = screen.split("althing ").skip(1);
    starts.filter_map(|rest| rest.split(['`', '\n']).next())
}

impl Month {
    fn run(&self, machine: &Place, line: &str) -> Ran {
        machine.run(&format!("--now {} {line}", self.group.now()))
    }

    /// Lets days pass, and then follows the advice on all three machines. Only the laptop runs the `signing` commands.
    fn after(&mut self, days: u64, everywhere: &[&str], signing: &[&str]) {
        self.group.wait_days(days);
        let laptop = without_keys(&self.group, &["bea", "cid", "dan"]);
        let server = without_keys(&laptop, &["ada"]);
        let export = Place::empty();
        let target = export.path("althing-ledger");
        self.group
            .ok(&format!("export --format segments '{}'", target.display()));

        for (name, machine) in [
            ("laptop", &laptop),
            ("server", &server),
            ("export", &export),
        ] {
            for line in ["status"].iter().chain(everywhere) {
                self.follow(name, machine, &laptop, line);
            }
        }
        for line in signing {
            self.follow("laptop", &laptop, &laptop, line);
        }
    }

    fn follow(&mut self, name: &str, machine: &Place, laptop: &Place, line: &str) {
        let machine = copy_of(machine);
        let shown = self.run(&machine, line);
        let screen = shown.stderr + &shown.stdout;
        let signs_elsewhere =
            screen.says("where your key is") || screen.says("sign on their own machines");

        for suggested in BTreeSet::from_iter(suggestions(&screen)) {
            let verb = suggested.split(' ').next().unwrap();
            // An export suggests joining a host instead, and this group has none that serves.
            if suggested == "join URL" {
                continue;
            }
            let signs = ["propose", "vote", "stop"].contains(&verb);
            let copy = copy_of(if signs && signs_elsewhere {
                laptop
            } else {
                &machine
            });
            if verb == "key" {
                new_key(copy.dir.path(), "new");
            }

            let mut command = suggested.replace("NAME", "new").replace("MEMBER", "ada");
            if command.contains("--grant ID") {
                let live = screen.lines().find(|row| row.contains("  until ")).unwrap();
                command = command.replace("ID", &live[..8]);
            }
            let ran = self.run(&copy, &command);
            let awaits_others = verb == "stop" && ran.code == 3 && !ran.stderr.contains("error:");
            if ran.code != 0 && !awaits_others {
                self.faults.push(format!(
                    "{name}: `{line}` suggests `{suggested}`: {}{}",
                    ran.stdout, ran.stderr
                ));
            }
            self.tried.insert(verb.to_owned());
        }
    }
}

#[test]
fn every_suggested_command_is_accepted() {
    let mut month = Month {
        group: Place::founded(),
        tried: BTreeSet::new(),
        faults: Vec::new(),
    };
    let [production, staging] = ["prod", "staging"].map(|env| {
        month.group.pass(&format!(
            "authorize-model fraud --version 1 --scope env={env} --duration 30d"
        ))
    });
    month.after(
        1,
        &["check fraud", "block fraud"],
        &["stop fraud --reason Drill"],
    );

    // A hotfix overtakes an upgrade that waits for its deadline.
    month.group.pass(&format!("renew {staging} --version 2"));
    let upgrade = month
        .group
        .propose(&format!("renew {production} --version 2 --approve"));
    month.group.ok(&format!("vote {upgrade} approve --as dan"));
    let hotfix = format!("renew {production} --version 3");
    month.after(1, &[], &[&format!("propose {hotfix} --approve")]);
    let hotfix = month.group.pass(&hotfix);
    month.after(1, &["status fraud"], &[]);
    month.group.ok(&format!("vote {upgrade} reject --as ada"));

    month.group.wait_days(14);
    month
        .group
        .pass(&format!("revoke-model fraud --grant {hotfix}"));
    let wider = "propose authorize-model fraud --title All";
    month.after(
        1,
        &[&format!("check {PRODUCTION}"), "status fraud"],
        &[wider],
    );
    month.after(14, &[], &[]);

    assert!(month.faults.is_empty(), "{}", month.faults.join("\n"));
    for verb in ["block", "check", "propose", "stop", "unblock", "vote"] {
        assert!(month.tried.contains(verb), "{verb}");
    }
}
