#!/usr/bin/env python3
"""Run the examples of docs/reference/api.md as they stand, against a running API (make demo prints what to set):

    $ EGRESS_API=http://127.0.0.1:… DISCOVERY_TOKEN=… python3 docs/examples/run_api_md.py

The blocks are one shell script, in the order of the page. It needs curl and jq.
"""

import re
import subprocess
import sys
from pathlib import Path

PAGE = Path(__file__).parent.parent / "reference" / "api.md"


def main() -> int:
    blocks = re.findall(r"^```bash\n(.*?)^```$", PAGE.read_text(), re.M | re.S)
    if not blocks:
        sys.exit(f"{PAGE} has no examples")
    return subprocess.run(["bash", "-euo", "pipefail", "-c", "\n".join(blocks)]).returncode


if __name__ == "__main__":
    sys.exit(main())
