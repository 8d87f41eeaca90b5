/** Keys of one level of the definition file, of a map or of every map of a list, with the levels below. */
interface Level {
  readonly keys: readonly string[]
  readonly below?: Readonly<Record<string, Level>>
}

const PROBE: Level = { keys: ['type', 'path', 'command'] }
const PORT: Level = { keys: ['name', 'port', 'probe'], below: { probe: PROBE } }
const SERVICE: Level = {
  keys: [
    ...['name', 'type', 'placement', 'count', 'context', 'parameters', 'flavor', 'image', 'access'],
    ...['min', 'max', 'slotsPerVm', 'idleSeconds', 'vacuum', 'fizzleSeconds', 'spot', 'moveForPrice'],
    ...['dependsOn', 'demand', 'keep', 'provides', 'drainSeconds'],
  ],
  below: {
    flavor: { keys: ['cpus', 'memoryMiB', 'diskGiB', 'tags', 'names'] },
    image: { keys: ['cernvm', 'tags', 'names'] },
    spot: { keys: ['share', 'fallback'] },
    demand: { keys: ['source', 'command'] },
    provides: PORT,
  },
}
const FILE: Level = {
  keys: ['apiVersion', 'kind', 'metadata', 'services', 'clouds', 'endsAt', 'budget'],
  below: {
    budget: { keys: ['amount', 'currency', 'machineHours', 'per'] },
    metadata: { keys: ['name', 'description', 'origin'] },
    services: SERVICE,
    clouds: { keys: ['agent', 'cloud', 'weight', 'min', 'max', 'openAfterSeconds', 'closeAfterSeconds'] },
  },
}

/** A key that nothing reads, and those that it may have been meant for. */
export interface UnknownKey {
  readonly path: readonly (string | number)[]
  readonly known: readonly string[]
}

/** All keys of a definition file that nothing reads. */
export function unknownKeys(tree: unknown): readonly UnknownKey[] {
  return look(tree, FILE, [])
}

function look(value: unknown, level: Level, path: UnknownKey['path']): readonly UnknownKey[] {
  if (Array.isArray(value)) return value.flatMap((item, index) => look(item, level, [...path, index]))
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, item]) => {
    const here = [...path, key]
    if (!level.keys.includes(key)) return [{ path: here, known: level.keys }]
    const below = level.below?.[key]
    return below === undefined ? [] : look(item, below, here)
  })
}
