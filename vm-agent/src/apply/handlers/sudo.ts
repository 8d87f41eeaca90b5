import { hideSecrets } from '@muster/contexts/resources/hide-secrets.ts'
import type { Mutation } from '../filesystem/entry.ts'
import { givenOwner, missingParents, resolveOn, type TargetMachine } from '../machine.ts'
import { findProgram } from '../programs/find-program.ts'
import { firstLineOf } from '../programs/program-output.ts'
import { fileHandler, readPresent } from './file.ts'
import { type Finding, type NotDoneNote, notDoneHere, type ResourceHandler, type ResourceOf } from './handler.ts'

const DIRECTORY = '/etc/sudoers.d'
const MAX_SUDOERS_BYTES = 1024 * 1024
const INCLUDE = /^\s*[#@]includedir\s+"?\/etc\/sudoers\.d\/?"?\s*$/m
/** sudo-rs opens /dev/stdin, which needs a real pipe: Node's are sockets. */
const CHECK_RULES = 'command -v visudo >/dev/null || exit 0; cat | visudo --check --file -'

/** Manages an account's rules in a file of their own. A live system checks them first, since bad syntax can disable sudo. */
export const sudoHandler: ResourceHandler<'sudo'> = {
  kind: 'sudo',
  async inspect(desired, machine) {
    const { user, origin } = desired
    const rules = desired.rules.map((rule) => rule.trim())
    if (!/^\w[\w.@$-]*$/.test(user) || rules.some((rule) => /[\0\n\r]|\\$/.test(rule)))
      return invalid(desired, 'each must be one line for one account')
    const text = rules.map((rule) => `${user} ${rule}\n`).join('')
    // sudo ignores files with a dot in their name.
    const path = `${DIRECTORY}/90-muster-${user.replaceAll('.', '%2e')}`
    const content = new TextEncoder().encode(text)
    const file = await fileHandler.inspect({ kind: 'file', path, content, mode: 0o440, owner: {}, origin }, machine)
    if (file.action !== 'none' && machine.setting.isLive) {
      const result = await machine.runTool({ argv: ['sh', '-c', CHECK_RULES], input: text })
      if (result.exitCode !== 0 && result.startError === undefined) return invalid(desired, firstLineOf(result))
    }
    const finding = { ...file, notDone: [...(file.notDone ?? []), ...(await findObstacles(machine, user))] }
    if (file.action === 'none') return finding
    return {
      ...finding,
      async perform(target) {
        await target.change(await missingDirectory(target))
        return file.perform?.(target)
      },
    }
  },
}

function invalid({ user, secrets = [] }: ResourceOf<'sudo'>, problem: string): Finding {
  const reason = `the sudo rules of ${user} are not valid: ${hideSecrets(problem, secrets)}`
  const hint = 'Write each rule as in sudoers(5) but without the user name, for example ALL=(ALL) NOPASSWD:ALL.'
  return { ...notDoneHere(reason, false), notDone: [{ reason, needsRoot: false, hint }] }
}

async function missingDirectory(machine: TargetMachine): Promise<readonly Mutation[]> {
  const path = await resolveOn(machine, DIRECTORY)
  if ((await machine.tree.entry(path)) !== undefined) return []
  const owner = givenOwner(machine, { uid: 0, gid: 0 })
  return [...(await missingParents(machine, path)), { do: 'directory', path, mode: 0o750, owner }]
}

/** Returns the reasons why rules in the directory have no effect. */
async function findObstacles(machine: TargetMachine, user: string): Promise<readonly NotDoneNote[]> {
  const start = `the sudo rules of ${user} have no effect`
  if ((await findProgram(machine.tree, 'sudo')) === undefined) {
    // Only a real apply to a live system has installed the context's packages by now.
    const isSkipped = machine.isPreview || !machine.setting.isLive
    const hint = "Add sudo to the context's packages."
    return [{ reason: `${start} until sudo is installed`, needsRoot: false, hint, isSkipped }]
  }
  if (!machine.setting.isRoot) return []
  const main = await readPresent(machine, await resolveOn(machine, '/etc/sudoers'), MAX_SUDOERS_BYTES)
  if (main === undefined || INCLUDE.test(Buffer.from(main.content).toString('latin1'))) return []
  const hint = `Append the line "@includedir ${DIRECTORY}" to /etc/sudoers.`
  return [{ reason: `${start}: /etc/sudoers does not include ${DIRECTORY}`, needsRoot: false, hint }]
}
