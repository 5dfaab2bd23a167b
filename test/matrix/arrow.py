"""Uploads and downloads objects with pyarrow, which uses the AWS SDK for C++. See ../compat/driver.go."""
import base64
import json
import shutil
import sys
import urllib.parse

import pyarrow.fs


def send(call):
    url, params = urllib.parse.urlsplit(call["endpoint"]), call["params"]
    fs = pyarrow.fs.S3FileSystem(endpoint_override=url.netloc, scheme=url.scheme, region=call["region"],
                                 access_key=call["id"], secret_key=call["secret"])
    path = params["Bucket"] + "/" + params["Key"]
    if call["op"] == "Upload":
        with open(params["Body"]["$file"], "rb") as source, fs.open_output_stream(path) as target:
            shutil.copyfileobj(source, target)
        return {}
    if call["op"] == "GetObject":
        with fs.open_input_file(path) as source:
            return {"Body": base64.b64encode(source.read()).decode()}
    raise ValueError("unsupported operation " + call["op"])


for line in sys.stdin:
    try:
        reply = {"answer": send(json.loads(line))}
    except OSError as e:
        reply = {"failed": str(e)}
    print(json.dumps(reply), flush=True)
