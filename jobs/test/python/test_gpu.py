from typing import List, Optional

import pytest

from muster.software.cuda_builds import INDEXES, find_cuda_of
from muster.software.gpu import Gpu, Version


@pytest.mark.parametrize(
    "gpu, best",
    [
        (Gpu("13.0", "7.0"), (12, 6)),
        (Gpu("13.0", "7.5"), (13, 0)),
        (Gpu("12.2", "8.0"), (12, 9)),
        (Gpu("11.8", ""), (11, 8)),
        (Gpu("10.2", "6.0"), None),
    ],
)
def test_the_newest_build_for_a_card_and_its_driver(gpu: Gpu, best: Optional[Version]) -> None:
    assert next(filter(gpu.runs_torch_for, INDEXES), None) == best


def test_a_new_card_needs_a_new_build() -> None:
    assert not Gpu("13.0", "12.0").runs_torch_for((12, 6))


def test_conda_gets_no_cuda_that_has_dropped_the_card() -> None:
    assert [Gpu("13.1", capability).conda_cuda for capability in ("7.0", "8.0", "")] == ["12.9", "13.1", "13.1"]


@pytest.mark.parametrize(
    "pins, cuda",
    [
        (["torch==2.11.0", "nvidia-cuda-runtime==13.0.96"], (13, 0)),
        (["nvidia-cuda-runtime-cu12==12.4.127"], (12, 4)),
        (["torch==2.5.1+cu118"], (11, 8)),
        (["torch==2.5.1+cpu"], None),
    ],
)
def test_the_cuda_of_a_build(pins: List[str], cuda: Optional[Version]) -> None:
    assert find_cuda_of(pins) == cuda
