"""Sends the calls on standard input with boto3. driver.go describes the protocol. An empty op lists the operations."""
import argparse
import base64
import datetime
import json
import socket
import sys

import boto3
import botocore.session
from botocore import UNSIGNED
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError, ParamValidationError
from botocore.response import StreamingBody

parser = argparse.ArgumentParser()
parser.add_argument("--unchecked", action="store_true", help="no retries and no validation of parameters")
parser.add_argument("--resolve", nargs=2, metavar=("DOMAIN", "IP"), help="the only host to connect to")
args = parser.parse_args()

core = botocore.session.Session()
session = boto3.session.Session(botocore_session=core)
clients = {}


def resolve_only(domain, ip):
    """Stands in for the wildcard DNS record that buckets and S3 Control need."""
    system = socket.getaddrinfo

    def getaddrinfo(host, *rest, **named):
        if host not in (domain, ip) and not host.endswith("." + domain):
            raise socket.gaierror("%s is not a host of the test cluster" % host)
        return system(ip, *rest, **named)

    socket.getaddrinfo = getaddrinfo


def client(call):
    signed = bool(call["id"])
    name = (call["service"], call["endpoint"], signed)
    if name not in clients:
        options = {} if signed else {"signature_version": UNSIGNED}
        if args.unchecked:
            options.update(retries={"total_max_attempts": 1}, parameter_validation=False, connect_timeout=10)
        clients[name] = session.client(call["service"], endpoint_url=call["endpoint"], region_name=call["region"],
                                       config=Config(**options), aws_access_key_id="-", aws_secret_access_key="-")
    c = clients[name]
    # Creating a client for each key would take longer than the calls.
    c._request_signer._credentials = Credentials(call["id"], call["secret"], call["token"] or None) if signed else None
    return c


def plain(value):
    if isinstance(value, dict):
        return {name: plain(v) for name, v in value.items() if name != "ResponseMetadata"}
    if isinstance(value, list):
        return [plain(v) for v in value]
    if isinstance(value, datetime.datetime):
        return value.astimezone(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
    if isinstance(value, StreamingBody):
        return plain(value.read())
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return value


def untag(value):
    if "$blob" in value:
        return base64.b64decode(value["$blob"])
    if "$time" in value:
        return datetime.datetime.fromisoformat(value["$time"].replace("Z", "+00:00"))
    if "$file" in value:
        return open(value["$file"], "rb")
    return value


def send(call):
    params = call["params"]
    if call["op"] == "":
        return {"operations": list(core.get_service_model(call["service"]).operation_names)}
    if call["op"] == "Upload":
        client(call).upload_fileobj(params["Body"], params["Bucket"], params["Key"])
        return {}
    return client(call)._make_api_call(call["op"], params)


def reply(call):
    try:
        return {"answer": plain(send(call))}
    except ClientError as e:
        error, status = e.response.get("Error", {}), e.response["ResponseMetadata"]["HTTPStatusCode"]
        return {"refused": {"status": status, "code": error.get("Code"), "message": error.get("Message")}}
    except ParamValidationError as e:
        return {"failed" if args.unchecked else "invalid": str(e)}
    except Exception as e:  # the caller reports the error
        return {"failed": "%s: %s" % (type(e).__name__, e)}


if args.resolve:
    resolve_only(*args.resolve)
for line in sys.stdin:
    print(json.dumps(reply(json.loads(line, object_hook=untag))), flush=True)
