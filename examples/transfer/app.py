# app.py
import json
import os
import sqlite3
import urllib.request

database = sqlite3.connect("shop.db")
database.execute("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, item TEXT)")

order = {"sql": "INSERT INTO orders (item) VALUES (?)", "parameters": ["lamp"]}
charge = {"sql": "UPDATE checking SET balance = balance - 10 WHERE customer = 1", "expect": {"rows": 1}}
branches = [
    {"participant": os.environ["NEMCON_PARTICIPANT"], "operations": [order]},
    {"participant": "bank-a", "operations": [charge]},
]
request = urllib.request.Request(
    os.environ["NEMCON_URL"] + "/v1/transactions",
    data=json.dumps({"branches": branches, "answerWhen": "applied"}).encode(),
    headers={"Content-Type": "application/json", "Idempotency-Key": '"order-1"'},
)
print(json.load(urllib.request.urlopen(request))["outcome"])
print(database.execute("SELECT * FROM orders").fetchall())
