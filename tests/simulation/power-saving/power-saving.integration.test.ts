import { expect, test } from 'vitest'
import { CASES, settingOf } from './cases.ts'
import { runMuster } from './muster.ts'
import { runPowerSaving } from './slurm.ts'

test.each(['a burst of 400 jobs', 'a trickle of two jobs an hour'] as const)(
  "%s waits no longer and costs no more than with Slurm's power saving",
  { tags: ['slow'], timeout: 300_000 },
  async (name) => {
    const setting = settingOf(CASES[name], 1)
    const [muster, slurm] = [await runMuster(setting), runPowerSaving(setting)]
    expect(muster.meanWaitSeconds).toBeLessThanOrEqual(slurm.meanWaitSeconds)
    expect(muster.machineHours).toBeLessThanOrEqual(slurm.machineHours)
  },
)
