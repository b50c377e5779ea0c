"""The example alerts, as Prometheus evaluates them."""

import json

import pytest
from support import ROOT, run

UP = 'up{job="althing", instance="clinic"}'
READY = 'althing_authorization_ready{job="althing", instance="clinic"}'
OTHER = {'up{job="althing", instance="eir"}': "1x20", 'althing_authorization_ready{job="althing", instance="eir"}': "1x20"}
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


@pytest.mark.parametrize("case", CASES)
def test_missing_metrics_raise_exactly_one_alert(case, tmp_path):
    series, labels = CASES[case]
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
