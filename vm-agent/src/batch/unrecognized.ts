import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import type { QueueNotice } from '@muster/protocol/wire/clusters/jobs.ts'

/**
 * Quotes the first sample of output that Muster does not understand; nothing if there is none.
 *
 * @param subject - completes "Muster does not recognize …"
 * @param consequence - a sentence
 */
export function quoteUnrecognized(subject: string, [sample]: readonly string[], consequence: string): QueueNotice[] {
  if (sample === undefined) return []
  // The coordinator receives this, and must not learn the paths of users' files.
  const text = printable(shorten(sample.replaceAll(/(?<![\w/])\/[^\s|]+/g, '…'), 120))
  return [{ code: 'unrecognized', message: `Muster does not recognize ${subject} "${text}". ${consequence}` }]
}
