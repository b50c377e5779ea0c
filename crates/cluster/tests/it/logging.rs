//! A node's log.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;

use super::harness::{PROGRAM, TestCluster};

#[test]
fn a_node_decides_while_nobody_reads_its_log_and_logs_as_its_server_does() {
    let cluster = TestCluster::of(1);
    // It exits with this test, which holds its standard input.
    let mut node = Command::new(PROGRAM)
        .args(["run", "--attached", "--log-format", "json"])
        .arg(cluster.node(1))
        .env("RUST_LOG", "debug")
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    for number in 0..5 {
        cluster.grant(&format!("model-{number}"), &[1]);
    }

    // More than a pipe holds was logged before the last decision.
    let last = cluster.status(1).height.to_string();
    let mut bytes = 0;
    for line in BufReader::new(node.stderr.take().unwrap()).lines() {
        let line = line.unwrap();
        bytes += line.len();
        let fields = serde_json::from_str::<Value>(&line).unwrap()["fields"].take();
        if fields["message"] == "decided" && fields["height"] == last.as_str() {
            break;
        }
    }
    assert!(bytes > 64 << 10, "{bytes}");
    node.kill().unwrap();
    node.wait().unwrap();
}
