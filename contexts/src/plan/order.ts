import { addressOf, type Resource } from '../resources/resource.ts'

/** Packages are installed before the files that configure them, and checks see the finished machine. */
const STAGES = [
  'script-before',
  'early',
  'repository',
  'package',
  'unit',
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
  if (isUnitFile(resource)) return 'unit'
  return kind === 'repository' || kind === 'package' || kind === 'check' ? kind : 'main'
}

/** Unit files are written together, so that one reload of systemd serves all services. */
function isUnitFile(resource: Resource): boolean {
  if (resource.kind !== 'file' || !resource.path.startsWith('/etc/systemd/system/')) return false
  // Its owner, or anything else but a package, may not exist yet.
  const { needs = [], owner } = resource
  return Object.keys(owner).length === 0 && needs.every((address) => address.startsWith('package:'))
}
