"""Checks the answers that the tests get against the OpenAPI document of the program.

It is stricter than the document: a field, header or status that the document lacks is a fault.
"""

import collections
import functools
import json
import re
import subprocess

import jsonschema

# Checking is slow, and tests under load get the same answer very often.
CHECKS_PER_KIND = 25
BODY_BYTES_MAX = 64 * 1024
OWN_HEADER = re.compile(
    r"multiraft-|idempotency-|(etag|location|retry-after|allow|x-request-id|www-authenticate)$")


@functools.cache
def document_of(program):
    return json.loads(subprocess.run([program, "-openapi"], check=True, capture_output=True).stdout)


def strict(schema):
    """From the dialect of OpenAPI 3.0 to JSON Schema, with closed objects."""
    if isinstance(schema, list):
        return [strict(each) for each in schema]
    if not isinstance(schema, dict):
        return schema
    result = {name: strict(value) for name, value in schema.items()}
    if result.get("nullable") is True:
        result["type"] = [result["type"], "null"]
    if result.get("type") == "object":
        result.setdefault("additionalProperties", False)
    return result


def pattern_of(path):
    parts = {"{group}": r"\d+", "{key}": ".*", "{file}": ".*"}
    segments = [parts.get(part, "[^/]*" if "{" in part else re.escape(part))
                for part in path.split("/")]
    return re.compile("/".join(segments), re.DOTALL)


class Checker:
    def __init__(self, program):
        document = document_of(program)
        self.components = strict(document["components"])
        # As in the server, a literal segment goes before a parameter.
        paths = sorted(document["paths"], key=lambda path: path.replace("{", "~"))
        self.paths = [(pattern_of(path), path, document["paths"][path]) for path in paths]
        self.checked = collections.Counter()
        self.faults = []

    def check(self, method, target, body, answer):
        """Collects faults instead of raising them, because many requests come from threads."""
        if "Multiraft-Served-By" not in answer.headers:
            return
        path = target.split("?")[0]
        if path.endswith("/kv") and "key_base64=" in target:
            path += "/"  # The route of one key.
        name, methods = next(((name, methods) for pattern, name, methods in self.paths
                              if pattern.fullmatch(path)), (None, {}))
        kind = (method, name, answer.status)
        self.checked[kind] += 1
        if self.checked[kind] > CHECKS_PER_KIND:
            return
        operation = methods.get("get" if method == "HEAD" else method.lower())
        for fault in self.faults_of(operation, method, body, answer):
            self.faults.append(f"{method} {name or path[:80]} answers {answer.status}: {fault}")

    def faults_of(self, operation, method, body, answer):
        described = operation["responses"].get(str(answer.status)) if operation else None
        if described is None and answer.status < 400 and answer.status != 307:
            yield "this status is not described"
            return
        if described is None or "$ref" in described:
            described = self.components["responses"]["Problem"]
        names = {name.lower() for name in described["headers"]}
        for name in answer.headers:
            if OWN_HEADER.match(name.lower()) and name.lower() not in names:
                yield f"the header {name} is not described"
        media_type = answer.headers.get("Content-Type", "").split(";")[0]
        if answer.body and media_type not in described.get("content", {}):
            yield f"the type {media_type!r} is not described"
        elif media_type.endswith("json") and method != "HEAD":
            yield from self.faults_of_json(described["content"][media_type], answer.body)
        taken = (operation or {}).get("requestBody", {}).get("content", {}).get("application/json")
        # The routes from before /v1 also accept fields that they do not know.
        if taken and body and answer.status < 300 and "Short" not in operation["operationId"]:
            yield from (f"its request: {fault}" for fault in self.faults_of_json(taken, body))

    def faults_of_json(self, content, text):
        if len(text) > BODY_BYTES_MAX:
            return
        schema = {"allOf": [strict(content["schema"])], "components": self.components}
        for error in jsonschema.Draft4Validator(schema).iter_errors(json.loads(text)):
            causes = [each.message[:200] for each in error.context] or [error.message[:200]]
            yield f"at {list(error.absolute_path)}: {'; '.join(causes)}"
