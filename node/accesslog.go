package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net/http"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"hive/awsd/auth/access"
	"hive/awsd/auth/principal"
	"hive/awsd/protocol"
	"hive/s3"
	"hive/s3/accesslog"
)

// logDelivery is the principal of the service that writes S3's access logs.
const logDelivery = "logging.s3.amazonaws.com"

// accessLogs writes the access logs of buckets about the requests to this node.
func (n *Node) accessLogs() *accesslog.Writer {
	return accesslog.New(accesslog.Config{
		Region: n.cfg.Region, Control: n.control, Read: s3.LogTarget, Deliver: n.deliverAccessLog, Clock: n.clock.Now, Rand: rand.Reader, Log: n.log,
	})
}

// deliverAccessLog writes a log object, if the policy of its bucket admits S3's log delivery for the logged bucket.
func (n *Node) deliverAccessLog(ctx context.Context, b accesslog.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, deliverTime)
	defer cancel()
	ask := access.OnBehalf{
		Service: logDelivery, Action: "s3:PutObject", Resource: "arn:aws:s3:::" + string(b.Target) + "/" + b.Key,
		Source: "arn:aws:s3:::" + string(b.Source), Account: b.Owner,
	}
	may, err := n.who.authorizer.ServiceMay(ask)
	if err != nil {
		return err
	}
	if !may {
		return accesslog.ErrRefused
	}
	err = n.putAsOwner(ctx, ask.Principal(), string(b.Target), b.Key, "text/plain", b.Text, b.Grants)
	var refused *protocol.Error
	if b.Grants != (accesslog.Grants{}) && errors.As(err, &refused) && refused.Status < http.StatusInternalServerError {
		// The bucket has stopped to allow these grants since they were configured. The log matters more than its readers.
		return n.putAsOwner(ctx, ask.Principal(), string(b.Target), b.Key, "text/plain", b.Text, accesslog.Grants{})
	}
	return err
}

// putAsOwner stores an object that a service is authorized to deliver. It belongs to the bucket's owner.
func (n *Node) putAsOwner(ctx context.Context, by *principal.Service, bucket, key, kind string, text []byte, grants accesslog.Grants) error {
	objects, account := n.objects.Load(), by.SourceAccount
	if objects == nil {
		return errors.New("this node does not serve S3 yet")
	}
	root := principal.RootOf(account, n.cfg.Region)
	root.Delivery = by
	in := &awss3.PutObjectInput{
		Bucket: &bucket, Key: &key, Body: bytes.NewReader(text), ContentLength: aws.Int64(int64(len(text))), ContentType: &kind, ExpectedBucketOwner: &account,
	}
	if grants.Read != "" {
		in.GrantRead = &grants.Read
	}
	if grants.Full != "" {
		in.GrantFullControl = &grants.Full
	}
	_, err := objects.PutObject(ctx, root, in)
	return err
}
