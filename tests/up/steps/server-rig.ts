import { chmodSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startMirror } from '../../image/mirror.ts'
import type { MachineParts } from '../../machines/machine.ts'
import type { Workstation } from '../../machines/workstation.ts'
import { startProgram } from '../../program.ts'
import { createLab, type Lab } from '../../rig/lab.ts'
import type { RigDefinition } from '../../scenario/scenario.ts'
import { createBareLaptop, type Laptop } from '../laptop.ts'
import { serveNode } from '../npm-registry.ts'
import { startLendable } from './lending.ts'

/** Ada's laptop and her lab's server in one network, and a workstation. She has sudo with a password on both. */
export interface ServerRig {
  readonly laptop: Laptop
  readonly server: Workstation
  readonly ws1: Workstation
  readonly stack: AsyncDisposableStack
  readonly lab: Lab
  /** Boots another workstation. `home1` is a network behind NAT. See `startLendable` for `parts`. */
  add(network: 'lab' | 'home1', name: string, parts?: Partial<MachineParts>): Promise<Workstation>
  /** Runs commands in a terminal of the laptop, where Ada agrees to everything. @returns what it has shown */
  type(commands: string): Promise<string>
}

const PASSWORD = 'analytical engine'
const PROMPTS = /(\[y\/n\]|password for [^:]*:) /gi

export const SERVER_RIG: RigDefinition<ServerRig> = {
  needs: ['workstations'],
  async start(stack) {
    const lab = createLab([{ name: 'lab' }, { name: 'home1', isBehindNat: true }])
    stack.defer(lab.remove)
    const { laptop, admit } = await startAdasLaptop(stack, lab)
    const home = stack.use(mkdtempDisposableSync(join(tmpdir(), 'muster-home-'))).path
    chmodSync(home, 0o755)
    const add: ServerRig['add'] = async (network, name, parts) => {
      const machine = await startLendable(stack, lab.addHost(network, name), home, parts)
      await admit(name, machine)
      return machine
    }
    return {
      laptop,
      server: await add('lab', 'server'),
      ws1: await add('lab', 'ws1'),
      stack,
      lab,
      add,
      type: (commands) => type(laptop, commands),
    }
  },
  async diagnose({ laptop, server }) {
    const outputs = await Promise.all([
      laptop.run('timeout 30 muster status lab; timeout 30 muster cluster events lab').catch(String),
      server.must("journalctl --no-pager --lines=150 --unit='muster-*'").catch(String),
    ])
    return outputs.join('\n')
  },
  shell: ({ laptop }) => laptop.shell,
}

/** Installs Muster on Ada's laptop, in the network `lab`. `admit` gives her an account with sudo on a machine. */
export async function startAdasLaptop(stack: AsyncDisposableStack, lab: Lab) {
  const mirror = stack.adopt(await startMirror(lab.gatewayOf('lab'), {}), (started) => started.remove())
  await serveNode(mirror.folder)
  const laptop = stack.use(await createBareLaptop(lab.addHost('lab', 'laptop').namespace))
  await laptop.install()
  writeFileSync(join(laptop.home, '.npmrc'), `registry=${mirror.url}/npm/\n`)
  const key = await laptop.run("mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/*.pub")
  const admit = async (name: string, machine: Pick<Workstation, 'address' | 'must'>) => {
    await machine.must(`useradd -m -s /bin/bash -G sudo ada; echo 'ada:${PASSWORD}' | chpasswd
      install -d -o ada /home/ada/.ssh; echo '${key}' >/home/ada/.ssh/authorized_keys
      ssh-keygen -A; systemctl restart ssh`)
    await laptop.run(
      `printf 'Host ${name}\\n  HostName ${machine.address}\\n  StrictHostKeyChecking accept-new\\n' >>.ssh/config`,
    )
  }
  return { laptop, admit }
}

/** Runs commands in a terminal of the laptop, where Ada agrees to everything. @returns what it has shown */
export async function type(laptop: Laptop, commands: string): Promise<string> {
  const terminal = startProgram(laptop.shell, ['script', '-qec', `set -e\n${commands}`, '/dev/null'], {
    cwd: '/',
    isStdinOpen: true,
  })
  let replyCount = 0
  terminal.child.stdout?.on('data', () => {
    const prompts = [...terminal.stdout().matchAll(PROMPTS)]
    for (const [prompt] of prompts.slice(replyCount))
      terminal.child.stdin?.write(prompt.startsWith('[') ? 'y\n' : `${PASSWORD}\n`)
    replyCount = prompts.length
  })
  const { code, stdout } = await terminal.ended
  if (code !== 0) throw new Error(`${commands}\nended with ${code}:\n${stdout}`)
  return stdout
}
