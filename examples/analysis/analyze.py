"""Measures gravity from the periods of a pendulum, and plots the fit."""

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd

trials = pd.read_csv("pendulum.csv")
squares = (trials["period_s"] ** 2).groupby(trials["length_m"]).agg(["mean", "sem"])

# T² = 4π² L / g
line, covariance = np.polyfit(squares.index, squares["mean"], 1, cov=True)
g = 4 * np.pi**2 / line[0]
error = g * np.sqrt(covariance[0, 0]) / line[0]
result = f"g = {g:.2f} ± {error:.2f} m/s²"
print(result)

plt.errorbar(squares.index, squares["mean"], squares["sem"], fmt="o", label="measured")
plt.plot(squares.index, np.polyval(line, squares.index), label=result)
plt.xlabel("Length (m)")
plt.ylabel("Period² (s²)")
plt.legend()
plt.savefig("pendulum.png")
