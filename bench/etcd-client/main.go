// A client of etcd for `npm run bench -- coordination`. It reads requests, one JSON object a line, and answers each with one number.
// Requests go to the leader alone, over one connection, as those of the other clients do.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
)

type request struct {
	Operation string  `json:"operation"` // write, read
	InFlight  int     `json:"inFlight"`
	Seconds   float64 `json:"seconds"`
	Keys      int     `json:"keys"`
	Bytes     int     `json:"bytes"`
}

func main() {
	client, err := atLeader(strings.Split(os.Args[1], ","))
	if err != nil {
		fail(err)
	}
	defer client.Close()
	fmt.Println(0)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var asked request
		if err := json.Unmarshal(lines.Bytes(), &asked); err != nil {
			fail(err)
		}
		fmt.Println(rateOf(client, asked))
	}
}

func atLeader(endpoints []string) (*clientv3.Client, error) {
	for {
		for _, endpoint := range endpoints {
			client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, DialTimeout: 10 * time.Second})
			if err != nil {
				return nil, err
			}
			patience, cancel := context.WithTimeout(context.Background(), time.Second)
			status, err := client.Status(patience, endpoint)
			cancel()
			if err == nil && status.Leader == status.Header.MemberId {
				return client, nil
			}
			client.Close()
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// rateOf returns the answered requests per second. The requests that are in flight form one transaction, which is etcd's bulk call.
func rateOf(client *clientv3.Client, asked request) float64 {
	value := strings.Repeat("x", asked.Bytes)
	began := time.Now()
	end := began.Add(time.Duration(asked.Seconds * float64(time.Second)))
	count := 0
	for time.Now().Before(end) {
		operations := make([]clientv3.Op, asked.InFlight)
		for at := range operations {
			key := fmt.Sprintf("bench/%d", (count+at)%asked.Keys)
			if asked.Operation == "write" {
				operations[at] = clientv3.OpPut(key, value)
			} else {
				operations[at] = clientv3.OpGet(key)
			}
		}
		var err error
		if len(operations) == 1 {
			_, err = client.Do(context.Background(), operations[0])
		} else {
			_, err = client.Txn(context.Background()).Then(operations...).Commit()
		}
		if err != nil {
			fail(err)
		}
		count += len(operations)
	}
	return float64(count) / time.Since(began).Seconds()
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
