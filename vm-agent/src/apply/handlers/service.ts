import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { ApplyError } from '../apply-error.ts'
import { type Mutation, nameOf } from '../filesystem/entry.ts'
import { givenOwner, missingParents, resolveOn, type TargetMachine } from '../machine.ts'
import { initScriptLinks } from '../services/init-script.ts'
import { hasSystemd, inspectLiveService } from '../services/live-service.ts'
import { findUnit, installLinks, type UnitLink, unitName } from '../services/unit-files.ts'
import { type Finding, type ResourceHandler, type ResourceOf, UP_TO_DATE, warning } from './handler.ts'

/**
 * Enables a service, and starts it if systemd is running. In a tree, it creates the enabling links from the unit file
 * or init script.
 */
export const serviceHandler: ResourceHandler<'service'> = {
  kind: 'service',
  async inspect(desired, machine) {
    const name = unitName(desired.unit)
    if (machine.setting.isLive) await validateConfiguration(desired, machine)
    if (await hasSystemd(machine)) return inspectLiveService(machine, name, desired)
    const lookup = await findUnit(machine.tree, name)
    if (lookup.found === 'masked')
      return warning('unit-masked', `${name} is masked on this machine and was not started`)
    const links =
      lookup.found === 'unit'
        ? await installLinks(machine.tree, lookup.file)
        : await initScriptLinks(machine.tree, desired.unit)
    if (links === undefined && desired.whenMissing === 'skip') return UP_TO_DATE
    if (links === undefined)
      return warning('unit-missing', `the service ${desired.unit} is not installed on this machine`)
    const notes = machine.setting.isLive ? ['not started: systemd is not running here'] : []
    return { ...(await enable(machine, links)), notes }
  },
}

/** @throws {ApplyError} command-failed - the service would not start with the files that this apply has changed */
async function validateConfiguration(
  { unit, restartOn, validate }: ResourceOf<'service'>,
  machine: TargetMachine,
): Promise<void> {
  if (validate === undefined || machine.isPreview || !restartOn.some((path) => machine.changedPaths.has(path))) return
  const { exitCode, output } = await machine.runTool({ argv: validate.argv })
  if (exitCode === 0) return
  const reason = printable(shorten(new TextDecoder().decode(output).trim(), 300))
  throw new ApplyError('command-failed', `${unit} would not start with the new configuration: ${reason}`, {
    hint: validate.hint,
  })
}

async function enable(machine: TargetMachine, links: readonly UnitLink[]): Promise<Finding> {
  const missing: UnitLink[] = []
  for (const link of links) if (!(await isEnabled(machine, link))) missing.push(link)
  if (missing.length === 0) return UP_TO_DATE
  return {
    action: missing.length === links.length ? 'create' : 'update',
    undo: 'exact',
    async perform(target) {
      for (const { path, target: to } of missing) {
        const canonical = await resolveOn(target, path, { followLast: false })
        const owner = givenOwner(target, { uid: 0, gid: 0 })
        const link: Mutation = { do: 'link', path: canonical, target: to, owner }
        await target.change([...(await missingParents(target, canonical)), link])
      }
      return undefined
    },
  }
}

/** Like systemd, ignores the directory of a link's target. For run levels, also ignores the sequence number. */
async function isEnabled(machine: TargetMachine, link: UnitLink): Promise<boolean> {
  const canonical = await resolveOn(machine, link.path, { followLast: false })
  const entry = await machine.tree.entry(canonical)
  if (entry !== undefined) return entry.type === 'link' && nameOf(entry.target) === nameOf(link.target)
  const order = /^(\/etc\/rc\d\.d)\/([SK])\d\d(.+)$/.exec(link.path)
  if (order === null) return false
  const [, directory = '', letter = '', name = ''] = order
  const names = await machine.tree.names(await resolveOn(machine, directory))
  return names.some((present) => present.startsWith(letter) && present.slice(3) === name)
}
