import type { Plan } from '@muster/contexts/plan/plan.ts'
import { describeResource } from '@muster/contexts/resources/describe.ts'
import { addressOf, type Resource, UNDO_BY_KIND, type Undo } from '@muster/contexts/resources/resource.ts'
import type { CliWorld } from './world.ts'

const UNDO_NOTE: Readonly<Record<Undo, string>> = {
  exact: '',
  'best-effort': '  (can be undone only in part)',
  none: '  (cannot be undone)',
}

/** Prints what a context wants a machine to have, a line for each thing; secrets are masked. */
export function showPlan(world: CliWorld, { resources }: Plan): void {
  for (const resource of resources) {
    const note = world.terminal.paint('dim', UNDO_NOTE[UNDO_BY_KIND[resource.kind]])
    world.terminal.print(`${world.terminal.paint('green', '+')} ${describeResource(resource)}${note}`)
  }
  world.terminal.print(resources.length === 1 ? '1 change.' : `${resources.length} changes.`)
}

/** The same thing as JSON. */
export function resourceJson(resource: Resource): Readonly<Record<string, unknown>> {
  const { kind, origin } = resource
  const undo = UNDO_BY_KIND[kind]
  return { kind, address: addressOf(resource), summary: describeResource(resource), plugin: origin.plugin, undo }
}
