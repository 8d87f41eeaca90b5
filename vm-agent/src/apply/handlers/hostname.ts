import { hostname } from 'node:os'
import type { Mutation } from '../filesystem/entry.ts'
import { givenOwner, missingParents, resolveOn, type TargetMachine } from '../machine.ts'
import { editBytes } from './edit.ts'
import { requireFile } from './file.ts'
import { type ResourceHandler, UP_TO_DATE } from './handler.ts'

const MAX_FILE_BYTES = 64 * 1024

/** Sets the host name in the files for the next boot and, on a live system, in the kernel. */
export const hostnameHandler: ResourceHandler<'hostname'> = {
  kind: 'hostname',
  async inspect(desired, machine) {
    const mutations = await nameFiles(machine, desired.name)
    const now = machine.setting.isLive ? hostname() : desired.name
    if (mutations.length === 0 && now === desired.name) return UP_TO_DATE
    return {
      action: 'update',
      notes: now === desired.name ? [] : [`the current host name is ${now}`],
      async perform(target) {
        await target.change(mutations)
        if (now === desired.name) return undefined
        const result = await target.effect({ what: 'host name', undo: [['hostname', now]] }, () =>
          target.runTool({ argv: ['hostname', desired.name] }),
        )
        if (result === undefined || result.exitCode === 0) return undefined
        const message = `the host name remains ${now} until the next boot`
        return { warnings: [{ code: 'hostname-failed', message }] }
      },
    }
  },
}

async function nameFiles(machine: TargetMachine, name: string): Promise<readonly Mutation[]> {
  const path = await resolveOn(machine, '/etc/hostname')
  const present = requireFile(await machine.tree.entry(path), path)
  const content = new TextEncoder().encode(`${name}\n`)
  const isSame = present !== undefined && Buffer.from(await machine.tree.content(path, MAX_FILE_BYTES)).equals(content)
  const owner = givenOwner(machine, present ?? { uid: 0, gid: 0 })
  const mutations: Mutation[] = isSame
    ? []
    : [...(await missingParents(machine, path)), { do: 'write', path, content, mode: present?.mode ?? 0o644, owner }]
  return [...mutations, ...(await oldNameFile(machine, name))]
}

/** Red Hat 6 and older read the host name from /etc/sysconfig/network. */
async function oldNameFile(machine: TargetMachine, name: string): Promise<readonly Mutation[]> {
  const path = await resolveOn(machine, '/etc/sysconfig/network')
  const present = await machine.tree.entry(path)
  if (present?.type !== 'file') return []
  const before = await machine.tree.content(path, MAX_FILE_BYTES)
  if (!/^HOSTNAME=/m.test(Buffer.from(before).toString('latin1'))) return []
  const content = editBytes(before, [{ edit: 'set', key: 'HOSTNAME', separator: '=', value: name }])
  if (Buffer.from(before).equals(content)) return []
  return [{ do: 'write', path, content, mode: present.mode, owner: givenOwner(machine, present) }]
}
