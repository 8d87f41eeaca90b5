import type { AuditLogQuery } from '@muster/protocol/wire/coordinator/administration.ts'
import { yieldToEventLoop } from '@muster/runtime/async/yield-to-event-loop.ts'
import type { AuditEvent } from '../store/accounts/administration.ts'
import type { Repositories } from '../store/repositories.ts'
import { wireTime } from '../wire-time.ts'

/** Sequence numbers per query. A range, unlike a row limit, bounds the work even where no event matches. */
const WINDOW = 2000
const COLUMNS = [
  'sequence',
  'at',
  'type',
  'actor',
  'actorLogin',
  'account',
  'accountLogin',
  'subject',
  'details',
] as const

/** The event data that operators may see. Everything else, such as the name of a context, is private to its owner. */
const VISIBLE_DETAILS = new Set([
  'login',
  'provider',
  'scopes',
  'isOperator',
  'with',
  'right',
  'to',
  'member',
  'change',
  'kind',
  'version',
  'revision',
  'isPublished',
  'machineId',
  'orderId',
  'state',
])

/** Yields the audit log in chunks of whole lines, oldest first, up to the last event at the time of the call. */
export async function* exportAuditLog(
  store: Repositories['administration'],
  { format, since }: AuditLogQuery,
): AsyncGenerator<string> {
  const { first, last } = await store.auditRange(since === undefined ? 0 : Date.parse(since))
  if (format === 'csv') yield formatCsvRow(COLUMNS)
  for (let from = first; from <= last; from += WINDOW) {
    const events = await store.auditEvents(from, Math.min(last, from + WINDOW - 1))
    if (events.length > 0) yield events.map((event) => formatEvent(event, format)).join('')
    // SQLite's queries block the event loop.
    await yieldToEventLoop()
  }
}

function formatEvent({ data, ...event }: AuditEvent, format: AuditLogQuery['format']): string {
  const details = Object.fromEntries(Object.entries(data).filter(([key]) => VISIBLE_DETAILS.has(key)))
  const entry = { ...event, at: wireTime(event.at), details }
  if (format === 'jsonl') return `${JSON.stringify(entry)}\n`
  // Spreadsheets in some locales split at semicolons, which would start a new cell in the middle of the JSON.
  const cells = { ...entry, details: JSON.stringify(details).replaceAll(';', '\\u003b') }
  return formatCsvRow(COLUMNS.map((column) => String(cells[column] ?? '')))
}

/** Formats an RFC 4180 row. An apostrophe keeps a spreadsheet from running a cell as a formula (OWASP, CSV Injection). */
function formatCsvRow(cells: readonly string[]): string {
  const inert = cells.map((cell) => (/^[\s=+@-]/.test(cell) ? `'${cell}` : cell))
  return `${inert.map((cell) => `"${cell.replaceAll('"', '""')}"`).join(',')}\r\n`
}
