package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"srsx/proxy/admin/client"
)

func ExampleClient() {
	api := client.New("http://127.0.0.1:12025", os.Getenv("SRSX_TOKEN"), nil)
	var cluster struct{ Members []client.Member }
	err := api.Get(context.Background(), "/api/v1/members", &cluster)
	if refused, ok := errors.AsType[*client.CallError](err); ok {
		log.Fatalf("status %d: %s", refused.Status, refused.Text)
	} else if err != nil {
		log.Fatal(err)
	}
	for _, m := range cluster.Members {
		fmt.Println(m.Name, m.State, m.Role)
	}
}
