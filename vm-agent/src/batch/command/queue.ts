import { QueueReport } from '@muster/clusters/autoscaler/queue-report.ts'
import { parseJson } from '@muster/protocol/encoding/json.ts'
import { Value } from 'typebox/value'
import type { BatchQueue, QueueDeps } from '../batch-system.ts'
import { QueueError } from '../queue-program.ts'

/** Creates a queue that runs `demand.command` and reads its output as a JSON `QueueReport`. */
export function createCommandQueue({ run }: QueueDeps): BatchQueue {
  return {
    async read({ source, command }, signal) {
      if (command !== undefined) return decodeReport(command[0] ?? '', await run(command, signal))
      throw new QueueError('no-queue', `This version does not support the queue source "${source}"`, {
        hint: 'Use demand: { source: command, command: [PROGRAM] } with a program that prints the queue as JSON.',
      })
    },
  }
}

function decodeReport(program: string, text: string): QueueReport {
  const report = parseJson(text)
  if (Value.Check(QueueReport, report)) return report
  const [first] = report === undefined ? [] : Value.Errors(QueueReport, report)
  const where = first === undefined ? 'it is not JSON' : `${first.instancePath || 'it'} ${first.message}`
  throw new QueueError('bad-report', `The output of ${program} is not a valid queue report: ${where}`, {
    hint: 'See docs/guides/queue.md for the format.',
  })
}
