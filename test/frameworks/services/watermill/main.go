// A Watermill router that retries a message, and then publishes it to a poison queue.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
)

const topic, poisonTopic = "payments", "poison"

type Charge struct {
	Payment string `json:"payment"`
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func handle(msg *message.Message) error {
	var charge Charge
	check(json.Unmarshal(msg.Payload, &charge))
	runs := must(os.OpenFile("runs", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644))
	defer runs.Close()
	if _, err := os.Stat("fixed"); err != nil {
		fmt.Fprintln(runs, "failed", charge.Payment)
		return errors.New("The card was declined")
	}
	fmt.Fprintln(runs, "succeeded", charge.Payment)
	return nil
}

func main() {
	url, logger := os.Getenv("BROKER_URL"), watermill.NewStdLogger(false, false)
	// With this config, a topic is a queue. With the other one, it is a fanout exchange that has a queue for each service.
	queues := amqp.NewDurableQueueConfig(url)
	config := queues
	if os.Getenv("VARIANT") == "pub-sub" {
		config = amqp.NewDurablePubSubConfig(url, amqp.GenerateQueueNameTopicNameWithSuffix("billing"))
	}

	switch os.Args[1] {
	case "declare":
		check(must(amqp.NewSubscriber(config, logger)).SubscribeInitialize(topic))
		check(must(amqp.NewSubscriber(queues, logger)).SubscribeInitialize(poisonTopic))
	case "send":
		config.Publish.ConfirmDelivery = true
		publisher := must(amqp.NewPublisher(config, logger))
		for _, payment := range os.Args[2:] {
			check(publisher.Publish(topic, message.NewMessage(watermill.NewUUID(), must(json.Marshal(Charge{payment})))))
		}
	case "requeue":
		// Watermill's manual sends a poisoned message back to the topic in its metadata.
		config.Publish.ConfirmDelivery = true
		subscriber := must(amqp.NewSubscriber(queues, logger))
		msg := <-must(subscriber.Subscribe(context.Background(), poisonTopic))
		check(must(amqp.NewPublisher(config, logger)).Publish(msg.Metadata.Get(middleware.PoisonedTopicKey), msg))
		msg.Ack()
		check(subscriber.Close())
	case "work":
		router := must(message.NewRouter(message.RouterConfig{}, logger))
		router.AddMiddleware(
			must(middleware.PoisonQueue(must(amqp.NewPublisher(queues, logger)), poisonTopic)),
			middleware.Retry{MaxRetries: 2, InitialInterval: 10 * time.Millisecond}.Middleware,
		)
		router.AddConsumerHandler("charge", topic, must(amqp.NewSubscriber(config, logger)), handle)
		check(router.Run(context.Background()))
	}
}
