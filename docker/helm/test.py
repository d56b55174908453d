#!/usr/bin/env python3
"""Renders the chart with Helm's own engine and checks the result: `make test-packages`.

Needs helm-python-sdk (Helm 4 as a library, no binary) and kubernetes-validate (the schemas of Kubernetes) from PyPI.
Does not need a cluster. The rendered objects must match the Kubernetes schemas and docs/operate/kubernetes.md.
"""

import functools
import re
import sys
import traceback
import warnings
from pathlib import Path

import helm_python
import kubernetes_validate
import yaml

CHART = Path(__file__).resolve().parent / "everdesk"
KUBERNETES = ["1.27", "1.30", "1.35"]
NAMESPACE = "desk"
# The Prometheus Operator and the Gateway API use custom resources, which have no built-in schemas.
WITHOUT_SCHEMA = {"ServiceMonitor", "PrometheusRule", "HTTPRoute"}


@functools.cache
def load():
    return helm_python.Chart.load(str(CHART))


def render(**values):
    """Every object of the chart, by kind and name."""
    files = load().render(values=values, name="cs", namespace=NAMESPACE)
    found = {}
    for name, text in files.items():
        if name.endswith(".txt"):
            continue
        for one in yaml.safe_load_all(text):
            if one:
                key = (one["kind"], one["metadata"]["name"])
                assert key not in found, f"{key} twice"
                found[key] = one
    return found


def error_of(**values: object) -> str:
    try:
        render(**values)
    except helm_python.HelmError as error:
        return str(error)
    raise AssertionError(f"{values} was accepted")


def of_kind(objects, kind):
    return [one for (of, _), one in objects.items() if of == kind]


def pod(objects):
    return of_kind(objects, "StatefulSet")[0]["spec"]["template"]


def container(objects):
    return pod(objects)["spec"]["containers"][0]


def env(objects):
    return {one["name"]: one.get("value") for one in container(objects)["env"]}


def test_the_chart_passes_lint():
    result = helm_python.lint(str(CHART))
    bad = [m for m in result.get("messages", []) if str(m.get("severity", "")).lower() in ("error", "warning", "2", "3")]
    assert not bad, bad


def test_all_objects_match_the_kubernetes_schemas():
    everything = {
        "ingress": {"enabled": True, "className": "nginx", "tlsSecret": "tls"},
        "httpRoute": {"enabled": True, "parentRefs": [{"name": "public"}]},
        "monitoring": {"operator": True, "dashboard": True, "annotations": True},
        "nodeSelector": {"disk": "nvme"},
        "tolerations": [{"key": "desk", "operator": "Exists"}],
        "antiAffinity": "preferred",
        "zoneSpread": "required",
        "priorityClassName": "high",
        "imagePullSecrets": [{"name": "pull"}],
        "extraEnv": [{"name": "EVERDESK_DEAD_AFTER_S", "value": "600"}],
        "persistence": {"storageClass": "local"},
        "s3": {"existingSecret": "s3"},
        "encryption": {"existingSecret": "key"},
        "backup": {"location": "s3://desk/backups"},
        "restore": {"from": "s3://desk/backups"},
        "extraVolumes": [{"name": "backups", "persistentVolumeClaim": {"claimName": "backups"}}],
        "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
    }
    for values in ({}, {"replicas": 1}, {"replicas": 5}, everything):
        for (kind, name), one in render(**values).items():
            for version in KUBERNETES if kind not in WITHOUT_SCHEMA else []:
                try:
                    kubernetes_validate.validate(one, version, strict=True)
                except kubernetes_validate.ValidationError as error:
                    raise AssertionError(f"{kind} {name} for {version}: {error.message} at {list(error.path)}") from error


def test_pods_are_spread_and_evicted_one_at_a_time():
    objects = render()
    stateful = of_kind(objects, "StatefulSet")[0]
    labels = pod(objects)["metadata"]["labels"]
    budget = of_kind(objects, "PodDisruptionBudget")[0]["spec"]
    assert budget["maxUnavailable"] == 1
    (rule,) = pod(objects)["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert rule["topologyKey"] == "kubernetes.io/hostname"
    selectors = [budget["selector"], rule["labelSelector"], stateful["spec"]["selector"]]
    selectors += [{"matchLabels": service["spec"]["selector"]} for service in of_kind(objects, "Service")]
    selectors += [policy["spec"]["podSelector"] for policy in of_kind(objects, "NetworkPolicy")]
    for selector in selectors:
        assert selector["matchLabels"].items() <= labels.items(), selector
    # Pods start in parallel, because after a full outage none is ready until a quorum is up.
    assert stateful["spec"]["podManagementPolicy"] == "Parallel"


def test_a_pod_drains_before_it_is_killed():
    objects = render(preStopSeconds=7)
    hook = container(objects)["lifecycle"]["preStop"]["exec"]["command"]
    assert hook == ["sleep", "7"], hook
    # After SIGTERM, a node exits within 10 seconds.
    assert pod(objects)["spec"]["terminationGracePeriodSeconds"] >= 7 + 10 + 5
    assert container(objects)["readinessProbe"]["httpGet"]["path"] == "/health/ready"
    # The client port accepts no connections once the pod is at its limit.
    assert container(objects)["livenessProbe"]["httpGet"] == {"path": "/health/live", "port": "admin"}


def test_a_long_copy_pauses_a_rollout_but_restarts_no_pod():
    objects = render()
    for probe in ("startupProbe", "livenessProbe"):
        assert container(objects)[probe]["httpGet"]["path"] == "/health/live"
    assert container(objects)["readinessProbe"]["httpGet"] == {"path": "/health/ready", "port": "clients"}
    # Without `maxUnavailable`, one pod is replaced at a time.
    assert of_kind(objects, "StatefulSet")[0]["spec"]["updateStrategy"] == {"type": "RollingUpdate"}
    # `AlwaysAllow` would evict a voter that is catching up while another pod is down.
    assert "unhealthyPodEvictionPolicy" not in of_kind(objects, "PodDisruptionBudget")[0]["spec"]


def test_spreading_over_zones_can_be_required():
    # After `helm upgrade --reuse-values` from an older chart, the value is missing.
    for value, wanted in ((None, "ScheduleAnyway"), ("preferred", "ScheduleAnyway"), ("required", "DoNotSchedule")):
        (rule,) = pod(render(zoneSpread=value))["spec"]["topologySpreadConstraints"]
        assert (rule["topologyKey"], rule["whenUnsatisfiable"]) == ("topology.kubernetes.io/zone", wanted)


def test_peer_host_names_match_the_pods():
    objects = render(replicas=5)
    stateful = of_kind(objects, "StatefulSet")[0]
    headless = objects["Service", stateful["spec"]["serviceName"]]
    assert headless["spec"]["clusterIP"] == "None" and headless["spec"]["publishNotReadyAddresses"] is True
    hosts = env(objects)["EVERDESK_NODES"].split(" ")
    name = stateful["metadata"]["name"]
    assert hosts == [f"{name}-{i}.{headless['metadata']['name']}.{NAMESPACE}.svc" for i in range(3)], hosts
    me = env(objects)["EVERDESK_ADVERTISE_HOST"].replace("$(POD_NAME)", f"{name}-0")
    assert me == hosts[0], "pod 0 must be first in the list, so that it creates the cluster"
    assert all(re.fullmatch(r"[a-z0-9.-]{1,253}", host) for host in hosts)
    listed = {port["containerPort"] for port in container(objects)["ports"]}
    assert {8080, 7080, 9080} == listed


def test_commands_in_a_pod_do_not_depend_on_dns() -> None:
    assert env(render())["EVERDESK_ADMIN_API"] == "http://127.0.0.1:9080"


def test_nothing_runs_as_root_or_writes_outside_its_volume():
    objects = render()
    assert pod(objects)["spec"]["securityContext"]["runAsNonRoot"] is True
    inside = container(objects)["securityContext"]
    assert inside["readOnlyRootFilesystem"] is True and inside["allowPrivilegeEscalation"] is False
    assert inside["capabilities"] == {"drop": ["ALL"]}
    assert pod(objects)["spec"]["automountServiceAccountToken"] is False


def test_only_the_pods_reach_the_peer_and_admin_ports():
    (policy,) = of_kind(render(), "NetworkPolicy")
    for rule in policy["spec"]["ingress"]:
        open_to_all = "from" not in rule
        ports = {port["port"] for port in rule["ports"]}
        assert ports == {8080} if open_to_all else ports == {7080, 9080}, rule
    (clients,) = [s for s in of_kind(render(), "Service") if s["spec"].get("clusterIP") != "None"]
    assert [port["targetPort"] for port in clients["spec"]["ports"]] == ["clients"]


def test_the_ingress_forwards_uploads_and_visitor_addresses():
    objects = render(ingress={"enabled": True})
    (ingress,) = of_kind(objects, "Ingress")
    limit = ingress["metadata"]["annotations"]["nginx.ingress.kubernetes.io/proxy-body-size"]
    limits = (CHART.parents[2] / "proto/src/model/attachment.rs").read_text()
    (upload,) = re.findall(r"LARGE_FILE_BYTES_MAX: u64 = (\d+) << 20", limits)
    assert limit == f"{int(upload) + 1}m", f"{limit} for files of {upload} MiB"
    assert "10.0.0.0/8" in env(objects)["EVERDESK_TRUSTED_PROXY"].split(",")
    assert "EVERDESK_TRUSTED_PROXY" not in env(render()), "without a proxy, a client could spoof its address"
    assert env(render(trustedProxies=["10.42.0.0/16", "fd00::/8"]))["EVERDESK_TRUSTED_PROXY"] == "10.42.0.0/16,fd00::/8"
    own = [{"name": "EVERDESK_TRUSTED_PROXY", "value": "10.1.0.0/16"}]
    named = [one["name"] for one in container(render(ingress={"enabled": True}, extraEnv=own))["env"]]
    assert named.count("EVERDESK_TRUSTED_PROXY") == 1
    (route,) = of_kind(render(httpRoute={"enabled": True, "parentRefs": [{"name": "public"}]}), "HTTPRoute")
    (client_service,) = [s for s in of_kind(objects, "Service") if s["spec"].get("clusterIP") != "None"]
    (backend,) = route["spec"]["rules"][0]["backendRefs"]
    assert (backend["name"], backend["port"]) == (client_service["metadata"]["name"], client_service["spec"]["ports"][0]["port"])


def test_the_route_has_no_timeout_and_gke_can_check_readiness():
    enabled = {"enabled": True, "parentRefs": [{"name": "public"}]}
    objects = render(httpRoute=enabled)
    (route,) = of_kind(objects, "HTTPRoute")
    assert route["spec"]["rules"][0]["timeouts"] == {"request": "0s"}
    assert not of_kind(objects, "HealthCheckPolicy")
    (route,) = of_kind(render(httpRoute={**enabled, "requestTimeout": ""}), "HTTPRoute")
    assert "timeouts" not in route["spec"]["rules"][0]
    objects = render(httpRoute={**enabled, "gkeHealthCheck": True})
    (backend,) = of_kind(objects, "GCPBackendPolicy")
    assert backend["spec"]["default"] == {"timeoutSec": 3600}
    (route,), (policy,) = of_kind(objects, "HTTPRoute"), of_kind(objects, "HealthCheckPolicy")
    assert "timeouts" not in route["spec"]["rules"][0]
    assert policy["spec"]["default"]["config"]["httpHealthCheck"]["requestPath"] == "/health/ready"
    assert backend["spec"]["targetRef"] == policy["spec"]["targetRef"]
    assert policy["spec"]["targetRef"]["name"] == route["spec"]["rules"][0]["backendRefs"][0]["name"]


def test_metrics_are_limited_to_the_listed_networks():
    assert "EVERDESK_METRICS_ALLOW" not in env(render())
    allowed = env(render(monitoring={"allowedNetworks": ["10.42.0.0/16", "fd00::/8"]}))["EVERDESK_METRICS_ALLOW"]
    assert allowed == "10.42.0.0/16,fd00::/8"


def test_the_admin_token_is_generated_or_supplied():
    import base64

    (secret,) = of_kind(render(), "Secret")
    token = base64.b64decode(secret["data"]["token"]).decode()
    assert re.fullmatch(r"[A-Za-z0-9]{43}", token)
    assert secret["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep"
    given = render(adminToken={"existingSecret": "mine"})
    assert not of_kind(given, "Secret")
    volumes = {volume["name"]: volume for volume in pod(given)["spec"]["volumes"]}
    assert volumes["admin-token"]["secret"]["secretName"] == "mine"


def test_the_alerts_and_the_dashboard_match_the_compose_files():
    objects = render(monitoring={"operator": True, "dashboard": True})
    monitoring = CHART.parents[1] / "monitoring"
    assert of_kind(objects, "PrometheusRule")[0]["spec"] == yaml.safe_load((monitoring / "alerts.yml").read_text())
    (board,) = of_kind(objects, "ConfigMap")
    assert board["data"]["everdesk.json"] == (monitoring / "dashboards" / "everdesk.json").read_text()
    (monitor,) = of_kind(objects, "ServiceMonitor")
    services = [s for s in of_kind(objects, "Service") if monitor["spec"]["selector"]["matchLabels"].items() <= s["metadata"]["labels"].items()]
    assert len(services) == 1 and services[0]["metadata"]["labels"][monitor["spec"]["jobLabel"]] == "everdesk"


def test_secrets_and_extra_volumes_reach_the_node() -> None:
    objects = render(
        s3={"existingSecret": "s3"},
        encryption={"existingSecret": "key"},
        extraVolumes=[{"name": "backups", "emptyDir": {}}],
        extraVolumeMounts=[{"name": "backups", "mountPath": "/backups"}],
    )
    assert container(objects)["envFrom"] == [{"secretRef": {"name": "s3"}}]
    volumes = {volume["name"]: volume for volume in pod(objects)["spec"]["volumes"]}
    mounts = {mount["mountPath"]: mount for mount in container(objects)["volumeMounts"]}
    assert "emptyDir" in volumes[mounts["/backups"]["name"]]
    key_mount = mounts[str(Path(env(objects)["EVERDESK_ENCRYPTION_KEY_FILE"]).parent)]
    assert volumes[key_mount["name"]]["secret"]["secretName"] == "key"
    assert "subPath" not in key_mount, "a rotated key would not reach the running pods"


def test_the_schedule_job_reaches_the_nodes_but_is_not_one() -> None:
    assert not of_kind(render(), "Job")
    objects = render(backup={"location": "s3://desk/backups", "every": "30d", "keep": 3})
    (job,) = of_kind(objects, "Job")
    template = job["spec"]["template"]
    variables = {one["name"]: one["value"] for one in template["spec"]["containers"][0]["env"]}
    assert (variables["LOCATION"], variables["EVERY_S"], variables["KEEP"]) == ("s3://desk/backups", "2592000", "3")
    labels = template["metadata"]["labels"]
    assert not of_kind(objects, "PodDisruptionBudget")[0]["spec"]["selector"]["matchLabels"].items() <= labels.items()
    (policy,) = of_kind(objects, "NetworkPolicy")
    rule = {"from": [{"podSelector": {"matchLabels": labels}}], "ports": [{"protocol": "TCP", "port": 9080}]}
    assert rule in policy["spec"]["ingress"]


def test_a_changed_schedule_creates_a_job_and_restarts_no_node() -> None:
    backup = {"location": "s3://desk/backups"}
    changes = ({}, {"backup": {**backup, "keep": 3}}, {"image": {"tag": "next"}})
    renders = [render(**{"backup": backup, **change}) for change in changes]
    assert len({of_kind(objects, "Job")[0]["metadata"]["name"] for objects in renders}) == len(changes)
    assert pod(renders[0]) == pod(renders[1]) == pod(render())


def test_a_restore_makes_a_copy_and_outlasts_the_startup_probe() -> None:
    objects = render(restore={"from": "/backups/desk"})
    assert (env(objects)["EVERDESK_RESTORE_FROM"], env(objects)["EVERDESK_RESTORE_ARGS"]) == ("/backups/desk", "--copy")
    probe = container(objects)["startupProbe"]
    assert probe["failureThreshold"] * probe["periodSeconds"] >= 7 * 24 * 3600
    live = {"from": "/backups/desk", "id": "b1", "copy": False, "extraArgs": ["--archive", "s3://desk/archive"]}
    assert env(render(restore=live))["EVERDESK_RESTORE_ARGS"] == "b1 --copy=false --archive s3://desk/archive"
    assert "founding.mode=first" in error_of(restore={"from": "/backups/desk"}, founding={"mode": "never"})


def test_values_of_an_older_chart_render_the_same_pods() -> None:
    # After `helm upgrade --reuse-values`, the newer values are missing.
    missing = dict.fromkeys(["s3", "encryption", "backup", "restore", "extraVolumes", "extraVolumeMounts"])
    assert pod(render(**missing)) == pod(render())
    assert pod(render(founding={"afterSeconds": 20})) == pod(render())
    backup = {"location": "s3://desk/backups"}
    assert of_kind(render(backup={**backup, "every": None, "keep": None}), "Job") == of_kind(render(backup=backup), "Job")
    assert env(render(restore={"from": "/backups/desk", "id": None, "copy": None, "extraArgs": None}))["EVERDESK_RESTORE_ARGS"] == "--copy"


def test_invalid_values_are_rejected():
    for values in (
        {"replicas": 0},
        {"shards": 65},
        {"founding": {"mode": "often"}},
        {"antiAffinity": "none"},
        {"zoneSpread": "none"},
        {"backup": {"location": "backups"}},
        {"backup": {"every": "daily"}},
        {"backup": {"keep": 0}},
        {"restore": {"form": "/backups/desk"}},
        {"restore": {"extraArgs": ["--archive /archive"]}},
    ):
        (key,) = values
        error = error_of(**values)
        assert key in error and "schema" in error, error
    for every in ("59s", "32d"):
        assert "1m to 31d" in error_of(backup={"location": "/backups/desk", "every": every})


def main():
    warnings.simplefilter("ignore")
    tests = {name: test for name, test in globals().items() if name.startswith("test_")}
    failed = 0
    for name, test in tests.items():
        try:
            test()
            print(f"ok      {name}")
        except Exception:
            failed += 1
            print(f"FAILED  {name}\n{traceback.format_exc()}")
    print(f"{len(tests) - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)


main()
