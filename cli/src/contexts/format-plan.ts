import type { Plan } from '@muster/contexts/plan/plan.ts'
import { describeResource } from '@muster/contexts/resources/describe.ts'
import { addressOf, type Resource, UNDO_BY_KIND, type Undo } from '@muster/contexts/resources/resource.ts'
import type { CliDeps } from '../deps.ts'

const UNDO_NOTE: Readonly<Record<Undo, string>> = {
  exact: '',
  'best-effort': '  (can only be partly undone)',
  none: '  (cannot be undone)',
}

/** Prints an offline plan, one resource per line, with secrets masked. */
export function showPlan(deps: CliDeps, { resources }: Plan): void {
  for (const resource of resources) {
    const note = deps.terminal.paint('dim', UNDO_NOTE[UNDO_BY_KIND[resource.kind]])
    deps.terminal.print(`${deps.terminal.paint('green', '+')} ${describeResource(resource)}${note}`)
  }
  deps.terminal.print(resources.length === 1 ? '1 change.' : `${resources.length} changes.`)
}

/** Converts a planned resource for `--json`. */
export function resourceJson(resource: Resource): Readonly<Record<string, unknown>> {
  const { kind, origin } = resource
  const undo = UNDO_BY_KIND[kind]
  return { kind, address: addressOf(resource), summary: describeResource(resource), plugin: origin.plugin, undo }
}
