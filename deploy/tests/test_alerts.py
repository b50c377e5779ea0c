"""The example alerts, as Prometheus evaluates them."""

import json

import pytest
from support.processes import run
from support.program import ROOT

UP = 'up{job="althing", instance="clinic"}'
READY = 'althing_authorization_ready{job="althing", instance="clinic"}'
OTHER = {series.replace("clinic", "eir"): "1x20" for series in (UP, READY)}
NO_TARGET = 'alertname="AlthingMetricsAbsent"'

# Each series with one value a minute, and the labels of the one alert that fires in the end.
CASES = {
    "a healthy server": ({UP: "1x20", READY: "1x20"}, None),
    "a target that was never found": ({}, NO_TARGET),
    "a target that has gone": ({UP: "1x5 stale", READY: "1x5 stale"}, NO_TARGET),
    "a target without Althing's metrics": (OTHER | {UP: "1x20"}, f'{NO_TARGET}, instance="clinic"'),
    "a target that does not respond": ({UP: "0x20"}, 'alertname="AlthingDown", instance="clinic"'),
    "a restart": ({UP: "1x17 stale _ _", READY: "1x17 stale _ _"}, None),
}


def healthy_but(gauge, values, labels=""):
    return {UP: "1x20", READY: "1x20", f'althing_{gauge}{{job="althing", instance="clinic", {labels}}}': values}


WAITING = 'subject="urn:model:chat", command="althing stop chat --reason TEXT", link="https://clinic.example/stop"'

# A gauge with its labels and values, and the one alert that fires in the end.
GAUGES = [
    ("stop_waiting", WAITING, "_x20 1", "AlthingStopWaiting"),
    ("stop_waiting", WAITING, "1x19 stale", None),
    ("open_votes", "", "2x20", None),
    ("stops_to_sign_again", "", "0x14 1x5", "AlthingStopNeedsSigningAgain"),
    ("stops_to_sign_again", "", "0x15 1x4", None),
    ("stops_to_sign_again", "", "1x19 0", None),
    ("grants_ending", "", "1x20", None),
    ("grant_end_timestamp_seconds", 'subject="chat", grant="f502d8ad"', "_x20 1819616400", "AlthingGrantExpiresSoon"),
    ("grant_end_timestamp_seconds", 'subject="chat", grant="f502d8ad"', "1819616400x19 stale", None),
    ("outages", 'subject="chat", cause="grant-expired"', "_x15 1x5", "AlthingOutage"),
    ("outages", 'subject="chat", cause="grant-expired"', "_x16 1x4", None),
    ("outages", 'subject="", cause="token-expired"', "1x20", "AlthingOutage"),
    ("outages", 'subject="chat", cause="grant-expired"', "1x19 stale", None),
    ("tokens_expiring", "", "0x19 2", "AlthingTokenExpiresSoon"),
    ("tokens_expiring", "", "2x19 0", None),
    ("stop_members", 'outcome="still-running"', "0x18 1 1", "AlthingRevokedButStillRunning"),
    ("stop_members", 'outcome="still-running"', "0x19 1", None),
    ("stop_members_overdue", "", "0x9 1x10", "AlthingStopNotConfirmed"),
    ("stop_members_overdue", "", "0x10 1x9", None),
    ("stop_members", 'outcome="unconfirmed"', "1x20", None),
    ("stop_members", 'outcome="cannot-confirm"', "1x20", None),
    ("stop_members_declared", "", "1x20", None),
    ("webhook_failing", "", "0x9 1x10", "AlthingWebhookFailing"),
    ("webhook_failing", "", "0x10 1x9", None),
    ("leases_lost", "", "0x14 1x5", "AlthingLeaseLost"),
    ("replica_state", 'state="isolated"', "0x17 1x2", "AlthingReplicaUnhealthy"),
    ("replica_state", 'state="key-rotated"', "0x17 1x2", "AlthingReplicaUnhealthy"),
    ("replica_state", 'state="ok"', "1x20", None),
]


@pytest.mark.parametrize("case", CASES)
def test_missing_metrics_raise_exactly_one_alert(case, tmp_path):
    assert_only_alert(*CASES[case], tmp_path)


@pytest.mark.parametrize(("gauge", "labels", "values", "alert"), GAUGES)
def test_trouble_with_a_stop_or_a_token_raises_its_alert_once_it_has_lasted(gauge, labels, values, alert, tmp_path):
    expected = f'alertname="{alert}", instance="clinic"' if alert else None
    assert_only_alert(healthy_but(gauge, values, labels), expected, tmp_path)


def assert_only_alert(series, labels, tmp_path):
    firing = {
        "expr": 'count by (alertname, instance) (ALERTS{alertstate="firing"})',
        "eval_time": "20m",
        "exp_samples": [{"labels": f"{{{labels}}}", "value": 1}] if labels else [],
    }
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [firing],
    }
    file = tmp_path / "test.yml"
    file.write_text(json.dumps({"rule_files": [str(ROOT / "examples/prometheus/alerts.yml")], "tests": [test]}))
    run("promtool", "test", "rules", file)
