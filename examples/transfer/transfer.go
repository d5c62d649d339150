// Sends a transfer to `nemcon dev` over HTTP, and retries it under an idempotency key (docs/use/http-api.md).
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"
)

type object = map[string]any

// Outcome is empty if the request was refused.
type answer struct {
	Outcome, Reason, Detail string
	Retryable               bool
}

func send(url string, body []byte, key string) (result answer, err error) {
	request, err := http.NewRequest("POST", url+"/v1/transactions", bytes.NewReader(body))
	if err != nil {
		return result, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", `"`+key+`"`)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return result, err
	}
	defer response.Body.Close()
	return result, json.NewDecoder(response.Body).Decode(&result)
}

func add(participant string, amount, customer int) object {
	sql := "UPDATE checking SET balance = balance + ? WHERE customer = ?"
	operation := object{"sql": sql, "parameters": []int{amount, customer}, "expect": object{"rows": 1}}
	return object{"participant": participant, "operations": []object{operation}}
}

func main() {
	url := os.Getenv("NEMCON_URL")
	if url == "" {
		url = "http://127.0.0.1:7410"
	}
	body, _ := json.Marshal(object{"branches": []object{add("bank-a", -10, 1), add("bank-b", 10, 7)}})
	for range 10 {
		result, err := send(url, body, "transfer-in-go")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(result.Outcome, result.Reason, result.Detail)
		if !result.Retryable && result.Outcome != "unknown" {
			return
		}
		time.Sleep(time.Second)
	}
}
