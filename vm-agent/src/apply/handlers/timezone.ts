import { resolveOn, type TargetMachine } from '../machine.ts'
import { fileHandler } from './file.ts'
import { type Finding, notDoneHere, type ResourceHandler, UP_TO_DATE } from './handler.ts'
import { linkHandler } from './link.ts'

const ZONES = '/usr/share/zoneinfo'
const MAX_ZONE_BYTES = 1024 * 1024

/** Sets the time zone. Programs that are already running keep the old one. @see localtime(5) */
export const timezoneHandler: ResourceHandler<'timezone'> = {
  kind: 'timezone',
  async inspect({ zone, origin }, machine) {
    if (!(await isZone(machine, zone))) return unknownZone(machine, zone)
    const link = { kind: 'link', path: '/etc/localtime', target: `${ZONES}/${zone}`, origin } as const
    const findings = [await linkHandler.inspect(link, machine)]
    // Debian's tzdata package and some programs read the name from this file.
    if ((await exists(machine, '/etc/debian_version')) || (await exists(machine, '/etc/timezone'))) {
      const content = new TextEncoder().encode(`${zone}\n`)
      const file = { kind: 'file', path: '/etc/timezone', content, mode: 0o644, owner: {}, origin } as const
      findings.push(await fileHandler.inspect(file, machine))
    }
    if (findings.every(({ action }) => action === 'none')) return UP_TO_DATE
    return {
      action: 'update',
      notes: findings[0]?.notes?.map((note) => `${link.path} ${note}`) ?? [],
      async perform(target) {
        for (const { perform } of findings) await perform?.(target)
        return undefined
      },
    }
  },
}

async function isZone(machine: TargetMachine, zone: string): Promise<boolean> {
  if (!/^[\w+-]+(?:\/[\w+-]+)*$/.test(zone)) return false
  const path = await resolveOn(machine, `${ZONES}/${zone}`)
  if ((await machine.tree.entry(path))?.type !== 'file') return false
  // The database also has text files, such as leapseconds.
  return Buffer.from(await machine.tree.content(path, MAX_ZONE_BYTES)).toString('latin1', 0, 4) === 'TZif'
}

async function unknownZone(machine: TargetMachine, zone: string): Promise<Finding> {
  const reason = `this machine does not know the time zone ${zone}`
  const hint = (await exists(machine, ZONES))
    ? 'Use a name that "timedatectl list-timezones" lists, for example Europe/Zurich.'
    : "Add tzdata to the context's packages."
  return { ...notDoneHere(reason, false), notDone: [{ reason, needsRoot: false, hint }] }
}

async function exists(machine: TargetMachine, path: string): Promise<boolean> {
  return (await machine.tree.entry(await resolveOn(machine, path))) !== undefined
}
