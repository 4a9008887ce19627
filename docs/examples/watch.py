import os
import sys
from pathlib import Path

import grpc
from controller.v1.reader_pb2_grpc import ReaderApiStub
from controller.v1.watch_pb2 import WatchKind, WatchRequest

ca, me = (Path(os.environ[f"QUORATE_TLS_{n}"]).read_bytes() for n in ("CA", "CERT"))
channel = grpc.secure_channel(sys.argv[1], grpc.ssl_channel_credentials(ca, me, me))
request = WatchRequest(resume_token=sys.argv[2] if len(sys.argv) > 2 else "")
for m in ReaderApiStub(channel).Watch(request):
    for p in m.partitions:
        print(f"{p.topic}-{p.partition}: leader {p.leader} {p.cause.name}")
    print(WatchKind.Name(m.kind), m.resume_token, m.reset_reason.message, flush=True)
