# Sends a transfer to `nemcon dev` over HTTP, and retries it under an idempotency key (docs/use/http-api.md).
import json
import os
import time
import urllib.error
import urllib.request


def send(branches, key):
    request = urllib.request.Request(
        os.environ.get("NEMCON_URL", "http://127.0.0.1:7410") + "/v1/transactions",
        data=json.dumps({"branches": branches}).encode(),
        headers={"Content-Type": "application/json", "Idempotency-Key": f'"{key}"'},
    )
    try:
        with urllib.request.urlopen(request) as answer:
            return json.load(answer)
    except urllib.error.HTTPError as refusal:
        return json.load(refusal)


def run(branches, key):
    for _ in range(10):
        answer = send(branches, key)
        if not answer.get("retryable") and answer.get("outcome") != "unknown":
            break
        time.sleep(1)
    return answer


def add(participant, amount, customer):
    sql = "UPDATE checking SET balance = balance + ? WHERE customer = ?"
    operation = {"sql": sql, "parameters": [amount, customer], "expect": {"rows": 1}}
    return {"participant": participant, "operations": [operation]}


answer = run([add("bank-a", -10, 1), add("bank-b", 10, 7)], key="transfer-in-python")
print(answer.get("outcome", "refused"), answer.get("reason", ""), answer.get("detail", ""))
