import { findBreaks, type Schema } from './compare-schemas.ts'
import type { Schemas } from './current-schemas.ts'

type Named = Readonly<Record<string, Schema>>

/** The formats of the programs that are rolled back if their upgrade fails. */
const ROLLED_BACK = /^(?:vm-agent|cloud-agent|gateway|mesh)\//

/** Lists what a release has stored that a later version would refuse or lose. */
export function findUnreadableData(release: Schemas, later: Schemas): readonly string[] {
  return [...readLater(release.stored, later.stored), ...readLater(release.statements, later.statements)]
}

/** Lists what a later agent stores that a release cannot read after a rollback. */
export function findRollbackBreaks(release: Schemas, later: Schemas): readonly string[] {
  const ofAgents = Object.entries(release.stored).filter(([name]) => ROLLED_BACK.test(name))
  return readEarlier(Object.fromEntries(ofAgents), later.stored, false)
}

/** Lists what a later version refuses from a release's programs. */
export function findRefusedByLater(release: Schemas, later: Schemas): readonly string[] {
  return [...readLater(release.messages, later.messages), ...readLater(release.requests, later.requests)]
}

/** Lists what a release's programs refuse from a later version. */
export function findRefusedByRelease(release: Schemas, later: Schemas): readonly string[] {
  return [
    ...readEarlier(release.statements, later.statements, false),
    ...readEarlier(release.messages, later.messages, false),
    ...readEarlier(release.requests, later.requests, true),
  ]
}

function readLater(release: Named, later: Named): readonly string[] {
  return Object.entries(release).flatMap(([name, written]) => {
    const read = later[name]
    const breaks = read === undefined ? ['is gone'] : findBreaks(written, read, { needsEveryField: true })
    return breaks.map((text) => `${name}: ${text}`)
  })
}

function readEarlier(release: Named, later: Named, needsEveryField: boolean): readonly string[] {
  return Object.entries(release).flatMap(([name, read]) =>
    findBreaks(later[name] ?? read, read, { needsEveryField }).map((text) => `${name}: ${text}`),
  )
}
