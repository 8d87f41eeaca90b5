import { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import type { BatchQueue, QueueDeps } from '../batch-system.ts'
import { OUTPUT_LIMIT, QueueError } from '../queue-program.ts'
import { sumWaiting, withSkipped } from '../waiting-jobs.ts'

/** Output limit in bytes. It is higher than for other commands, because part of a JSON document is of no use. */
const REPORT_LIMIT = 4 * OUTPUT_LIMIT

/**
 * A report without the limits on pending jobs. A wrong type is the program's mistake, but the values and their number
 * come from the queue's users, so `sumWaiting` skips only the entries that exceed a limit.
 */
const PrintedReport = Type.Object({
  ...QueueReport.properties,
  waiting: Type.Array(
    Type.Object({
      slots: Type.Number(),
      jobs: Type.Number({ minimum: 0 }),
      machines: Type.Optional(Type.Number()),
      memoryMiB: Type.Optional(Type.Number()),
      gpus: Type.Optional(Type.Object({ count: Type.Number(), model: Type.Optional(Type.String()) })),
      needs: Type.Optional(Type.Array(Type.Array(Type.String()))),
    }),
  ),
})

/** Creates a queue that runs `demand.command` and reads its output as a JSON `QueueReport`. */
export function createCommandQueue({ run }: QueueDeps): BatchQueue {
  return {
    async read({ source, command }, signal) {
      if (command !== undefined)
        return decodeReport(command[0] ?? '', await run(command, signal, { outputLimit: REPORT_LIMIT }))
      throw new QueueError('no-queue', `This version does not support the queue source "${source}"`, {
        hint: 'Use demand: { source: command, command: [PROGRAM] } with a program that prints the queue as JSON.',
      })
    },
  }
}

function decodeReport(program: string, text: string): QueueReport {
  const report = parseJson(text)
  if (Value.Check(PrintedReport, report)) {
    const { waiting, skipped } = sumWaiting(report.waiting)
    return withSkipped({ ...report, waiting }, skipped)
  }
  const [first] = report === undefined ? [] : Value.Errors(PrintedReport, report)
  const where = first === undefined ? 'it is not JSON' : `${first.instancePath || 'it'} ${first.message}`
  throw new QueueError('bad-report', `The output of ${program} is not a valid queue report: ${where}`, {
    hint: 'See docs/guides/clusters/queue.md for the format.',
  })
}
