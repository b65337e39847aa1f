// The Go client's program for official_clients_test.ts.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	connection := must(nats.Connect(os.Args[1]))
	defer connection.Close()
	js := must(jetstream.New(connection))
	work := func() string {
		stream := must(js.Stream(ctx, "ORDERS"))
		message := must(must(stream.Consumer(ctx, "worker")).Next())
		check(message.DoubleAck(ctx))
		return string(message.Data())
	}

	stream := must(js.CreateStream(ctx, jetstream.StreamConfig{Name: "ORDERS", Subjects: []string{"orders.*"}}))
	must(stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "worker"}))
	must(js.Publish(ctx, "orders.new", []byte("first")))
	must(js.Publish(ctx, "orders.new", []byte("second")))
	must(must(js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "settings"})).PutString(ctx, "color", "blue"))
	must(must(js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: "files"})).PutString(ctx, "report", "text"))
	fmt.Println(work())

	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	fmt.Println(work())
	fmt.Println(string(must(must(js.KeyValue(ctx, "settings")).Get(ctx, "color")).Value()))
	fmt.Println(must(must(js.ObjectStore(ctx, "files")).GetString(ctx, "report")))
}
