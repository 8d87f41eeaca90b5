"""Fits the half-life of one sample. Usage: python fit.py data/sample-1.csv"""

import csv
import json
import math
import sys
from pathlib import Path

from uncertainties import ufloat, umath

sample = Path(sys.argv[1])
with sample.open() as file:
    rows = [(float(row["minute"]), int(row["counts"])) for row in csv.DictReader(file)]

# A weighted straight line through log(counts). Each count n has a Poisson error of √n.
center = sum(n * t for t, n in rows) / sum(n for _, n in rows)
spread = sum(n * (t - center) ** 2 for t, n in rows)
slope = sum(n * (t - center) * umath.log(ufloat(n, math.sqrt(n))) for t, n in rows) / spread
half_life = -math.log(2) / slope
print(f"{sample.stem}: {half_life} minutes")

Path("fits").mkdir(exist_ok=True)
fit = {"minutes": half_life.nominal_value, "error": half_life.std_dev}
Path("fits", f"{sample.stem}.json").write_text(json.dumps(fit) + "\n")
