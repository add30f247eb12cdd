// A Maelstrom node that forwards every request to n0, which has the only copy. See scripts/replay-languages.
package main

import (
	"encoding/json"
	"os"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

var values = map[any]any{}

func execute(request map[string]any) map[string]any {
	kind, key := request["type"].(string), request["key"]
	value, exists := values[key]
	switch {
	case kind == "init":
	case kind == "write":
		values[key] = request["value"]
	case !exists:
		return map[string]any{"type": "error", "code": 20}
	case kind == "read":
		return map[string]any{"type": "read_ok", "value": value}
	case value != request["from"]:
		return map[string]any{"type": "error", "code": 22}
	default:
		values[key] = request["to"]
	}
	return map[string]any{"type": kind + "_ok"}
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var request message
		if input.Decode(&request) != nil {
			return
		}
		if request.Dest != "n0" && request.Body["type"] != "init" {
			go output.Encode(message{request.Src, "n0", request.Body})
			continue
		}
		reply := execute(request.Body)
		reply["in_reply_to"] = request.Body["msg_id"]
		go output.Encode(message{request.Dest, request.Src, reply})
	}
}
