"""Observes the guide's Helm release through kubectl."""

import json
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")
Json = dict[str, Any]

NAMESPACE = "desk"
NAME = "desk-everdesk"
WAIT_TIMEOUT_S = 600


class KubectlError(Exception):
    """kubectl failed. The message has its output."""


def wait_for(what: str, condition: Callable[[], T | None]) -> T:
    """Returns the condition's first true result. It may fail meanwhile, because pods come and go."""
    deadline = time.monotonic() + WAIT_TIMEOUT_S
    last_error = ""
    while time.monotonic() < deadline:
        try:
            if result := condition():
                return result
        except KubectlError as error:
            last_error = f"; last error: {error}"
        time.sleep(2)
    raise TimeoutError(f"timed out waiting for {what}{last_error}")


def kubectl(*arguments: str, stdin: str = "") -> str:
    command = ["kubectl", "--namespace", NAMESPACE, *arguments]
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=WAIT_TIMEOUT_S)
    if result.returncode != 0:
        raise KubectlError(f"{' '.join(command)}: {result.stdout}{result.stderr}")
    return result.stdout


def objects(kind: str, name_label: str = "everdesk") -> dict[str, Json]:
    listed = json.loads(kubectl("get", kind, "--selector", f"app.kubernetes.io/name={name_label}", "--output", "json"))
    return {item["metadata"]["name"]: item for item in listed["items"]}


def pod_name(number: int) -> str:
    return f"{NAME}-{number}"


def pod_ids() -> dict[str, str]:
    return {name: pod["metadata"]["uid"] for name, pod in objects("pods").items()}


def ready_addresses() -> list[str]:
    """Returns the pods to which the clients' Service would send a connection."""
    label = f"kubernetes.io/service-name={NAME}"
    slices = json.loads(kubectl("get", "endpointslices", "--selector", label, "--output", "json"))["items"]
    endpoints = [endpoint for one in slices for endpoint in one["endpoints"] or []]
    return [f"{endpoint['addresses'][0]}:8080" for endpoint in endpoints if endpoint["conditions"]["ready"]]


def evict(pod: str) -> bool:
    """Evicts a pod as `kubectl drain` does. Returns false if the PodDisruptionBudget refuses."""
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
    path = f"/api/v1/namespaces/{NAMESPACE}/pods/{pod}/eviction"
    try:
        kubectl("create", "--raw", path, "--filename", "-", stdin=json.dumps(eviction))
    except KubectlError as error:
        if "disruption budget" not in str(error):
            raise
        return False
    return True


def everdesk(*arguments: str, pod: str = f"statefulset/{NAME}") -> str:
    return kubectl("exec", pod, "--", "everdesk", *arguments)


def query(*arguments: str, pod: str = f"statefulset/{NAME}") -> Json:
    response: Json = json.loads(everdesk(*arguments, "--json", pod=pod))
    return response


def status_at(pod: str) -> Json:
    return wait_for(f"the status of {pod}", lambda: query("status", pod=pod))


def node_of(pod: str) -> str:
    return str(status_at(pod)["node"])


def members(status: Json) -> list[str]:
    return [node["node"] for node in status["nodes"] if node["state"] != "removed"]


def voters(status: Json) -> list[set[str]]:
    """Returns the nodes that vote in each shard."""
    return [{replica["node"] for replica in shard["replicas"] if replica["voter"]} for shard in status["shards"]]


def wait_until_healthy(node_count: int) -> None:
    def is_healthy() -> bool:
        status = query("status", pod=pod_name(0))
        is_replicated = all(len(nodes) >= 3 for nodes in voters(status))
        has_all_nodes = len(members(status)) == len(ready_addresses()) == node_count
        return status["health"]["state"] == "healthy" and is_replicated and has_all_nodes

    wait_for(f"{node_count} healthy nodes", is_healthy)


def save_diagnostics(directory: Path) -> None:
    commands = {
        "objects": ["get", "pods,pvc,jobs,events", "--output", "wide"],
        "status": ["exec", f"statefulset/{NAME}", "--", "everdesk", "status"],
        "pods": ["logs", "--selector", "app.kubernetes.io/instance=desk", "--prefix", "--tail", "2000"],
    }
    for name, arguments in commands.items():
        try:
            output = kubectl(*arguments)
        except KubectlError as error:
            output = str(error)
        (directory / f"failure-{name}.log").write_text(output)
