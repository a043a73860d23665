package admin_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"srsx/proxy/admin"
)

func ExampleClient() {
	client := admin.NewClient("http://127.0.0.1:12025", os.Getenv("SRSX_TOKEN"), nil)
	var cluster struct{ Members []admin.Member }
	err := client.Get(context.Background(), "/api/v1/members", &cluster)
	if refused, ok := errors.AsType[*admin.CallError](err); ok {
		log.Fatalf("status %d: %s", refused.Status, refused.Text)
	} else if err != nil {
		log.Fatal(err)
	}
	for _, m := range cluster.Members {
		fmt.Println(m.Name, m.State, m.Role)
	}
}
