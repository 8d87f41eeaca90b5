import { readFile } from 'node:fs/promises'
import { ApplyError } from '../apply-error.ts'
import { givenOwner, missingParents, resolveOn, type TargetMachine } from '../machine.ts'
import { editBytes } from './edit.ts'
import { readPresent } from './file.ts'
import { type Performed, type ResourceHandler, UP_TO_DATE } from './handler.ts'

const CONFIGURATION = '/etc/sysctl.d/60-muster.conf'
const MAX_FILE_BYTES = 64 * 1024

/** Sets a kernel parameter in a file for the next boot and, on a live system, in the kernel. */
export const sysctlHandler: ResourceHandler<'sysctl'> = {
  kind: 'sysctl',
  async inspect(desired, machine) {
    checkKey(desired.key)
    const path = await resolveOn(machine, CONFIGURATION)
    const found = await readPresent(machine, path, MAX_FILE_BYTES)
    const { entry: present, content: before } = found ?? { entry: undefined, content: new Uint8Array() }
    const content = editBytes(before, [{ edit: 'set', key: desired.key, separator: ' = ', value: desired.value }])
    const isStored = Buffer.from(before).equals(content)
    const now = machine.setting.isLive ? await readParameter(desired.key) : undefined
    const isSet = now === undefined || sameValue(now, desired.value)
    if (isStored && isSet) return UP_TO_DATE
    return {
      action: present === undefined ? 'create' : 'update',
      undo: machine.setting.isLive ? 'best-effort' : 'exact',
      notes: isSet ? [] : [`is currently ${now}`],
      async perform(target) {
        if (!isStored) {
          const owner = givenOwner(target, present ?? { uid: 0, gid: 0 })
          const mode = present?.mode ?? 0o644
          await target.change([...(await missingParents(target, path)), { do: 'write', path, content, mode, owner }])
        }
        return isSet ? undefined : setParameter(target, desired.key, desired.value, now)
      },
    }
  },
}

async function setParameter(
  machine: TargetMachine,
  key: string,
  value: string,
  before: string,
): Promise<Performed | undefined> {
  const undo = [['sysctl', '-q', '-w', `${key}=${before}`]]
  const result = await machine.effect({ what: `kernel parameter ${key}`, undo }, () =>
    machine.runTool({ argv: ['sysctl', '-q', '-w', `${key}=${value}`] }),
  )
  if (result === undefined || result.exitCode === 0) return undefined
  return { warnings: [{ code: 'sysctl-failed', message: `${key} could not be set on the running system` }] }
}

/** Key components are separated by dots, or by slashes if a component contains a dot. */
function checkKey(key: string): void {
  if (/^[A-Za-z0-9_][A-Za-z0-9_./-]*$/.test(key) && !key.includes('..')) return
  throw new ApplyError('wrong-type', `${JSON.stringify(key.slice(0, 100))} is not a valid kernel parameter name`, {
    hint: 'Write it as sysctl lists it, for example net.core.rmem_max.',
  })
}

/** Returns the current value, or undefined if this kernel lacks the parameter. */
async function readParameter(key: string): Promise<string | undefined> {
  try {
    return (await readFile(`/proc/sys/${key.replaceAll('.', '/')}`, 'utf8')).trim()
  } catch {
    return undefined
  }
}

function sameValue(left: string, right: string): boolean {
  return left.split(/\s+/).join(' ') === right.trim().split(/\s+/).join(' ')
}
