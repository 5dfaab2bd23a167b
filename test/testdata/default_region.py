"""Uses boto3 without a region, as clients of MinIO do. The argument is the endpoint."""
import os
import sys

import boto3
import urllib3
from botocore.config import Config

http = urllib3.PoolManager(ca_certs=os.environ["AWS_CA_BUNDLE"], retries=False)
for bucket, config in ("boto-default", None), ("boto-v4", Config(signature_version="s3v4")):
    s3 = boto3.client("s3", endpoint_url=sys.argv[1], config=config)
    s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="put", Body=b"data")
    form = s3.generate_presigned_post(bucket, "post")
    assert http.request("POST", form["url"], fields={**form["fields"], "file": ("f", b"data")}).status == 204
    for key in "put", "post":
        url = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": key})
        assert config is None or "us-east-1" in url, url
        assert http.request("GET", url).data == b"data"
