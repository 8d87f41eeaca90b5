import { addressOf, type Resource } from '../resources/resource.ts'

/** Packages are installed before the files that configure them, and checks see the finished machine. */
const STAGES = [
  'script-before',
  'early',
  'repository',
  'package',
  'main',
  'late',
  'script-after',
  'check',
  'last',
  'last-check',
] as const

/** Sorts resources into the order in which they are applied. Within a stage they keep their order. */
export function inApplyOrder(resources: readonly Resource[]): readonly Resource[] {
  const rankOf = (resource: Resource): number => STAGES.indexOf(stageOf(resource))
  const lastServices = resources.filter((one) => one.kind === 'service').filter(({ stage }) => stage === 'last')
  // A check that names such a service could never pass before it.
  const afterItsService = (resource: Resource): Resource => {
    if (resource.kind !== 'check') return resource
    const named = lastServices.filter(({ unit }) => JSON.stringify([resource.name, resource.probe]).includes(unit))
    const needs = [...(resource.needs ?? []), ...named.map(addressOf)]
    return named.length === 0 ? resource : { ...resource, stage: 'last', needs }
  }
  return resources.map(afterItsService).sort((left, right) => rankOf(left) - rankOf(right))
}

function stageOf(resource: Resource): (typeof STAGES)[number] {
  const { kind, stage } = resource
  if (stage !== undefined) return stage === 'last' && kind === 'check' ? 'last-check' : stage
  if (resource.kind === 'script') return `script-${resource.phase}`
  return kind === 'repository' || kind === 'package' || kind === 'check' ? kind : 'main'
}
