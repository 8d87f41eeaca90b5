import { readBed } from '../bed.ts'
import { startMusterQueue } from './muster-queue.ts'
import { playTrace } from './play-trace.ts'
import { startPowerSaving } from './power-saving.ts'
import { SMALL_TRACES } from './small-traces.ts'

/**
 * `play-traces.ts IMAGE`, in the control network of two clouds: replays each trace against Slurm's power saving in one
 * cloud, then against Muster in the other, so that host load affects both alike. Prints one JSON line per run with
 * trace, scaler and outcome.
 */
const [, , image = ''] = process.argv
const bed = readBed()
await using slurm = await startPowerSaving(bed, bed.clouds[1], image)
await using muster = await startMusterQueue(bed, (line) => process.stderr.write(`${line}\n`))
for (const [trace, jobs] of SMALL_TRACES) {
  for (const [scaler, cluster] of Object.entries({ slurm, muster })) {
    process.stdout.write(`${JSON.stringify([trace, scaler, await playTrace(bed, cluster, jobs)])}\n`)
  }
}
