import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterAll, beforeAll, describe, expect, onTestFailed, test, vi } from 'vitest'
import type { Ended } from '../../program.ts'
import { createLoopDisk } from '../loop-disk.ts'
import { jupyterWheels, useWheelsAt } from '../market/jupyter-wheels.ts'
import { marketPackages } from '../market/market-packages.ts'
import { findSshPorts } from '../ssh-ports.ts'
import type { StockMachine } from '../stock-machine.ts'
import { startStockMachine } from '../stock-machine.ts'
import type { Version } from './lab-contexts.ts'
import { labContexts, PROBE, render, SETTINGS_FILE } from './lab-contexts.ts'
import type { Model, RerunOption } from './machine-model.ts'
import { expectedAccess, isUndecided, NEW_MACHINE, switchTo } from './machine-model.ts'

/*
 * A machine goes through random applies, edits, switches, undos and reboots, while a user keeps writing files.
 * MUSTER_SEED chooses the sequence, and MUSTER_STEPS its length.
 */

vi.setConfig({ testTimeout: 3_600_000, hookTimeout: 900_000 })

const SEED = Number(process.env['MUSTER_SEED'] ?? 1)
const STEPS = Number(process.env['MUSTER_STEPS'] ?? 100)
const OPERATIONS = [
  'switch',
  'switch',
  'switch',
  'switch',
  'edit',
  'revise',
  'revise',
  'undo',
  'undo',
  'undo',
  'repeat',
  'reboot',
] as const
const SETTLING = { timeout: 60_000, interval: 500 }

/** Most probes are failed logins, for which sshd would otherwise block the address. */
const PREPARE = `
printf '#!/bin/sh\\necho sesame\\n' > /root/askpass; chmod +x /root/askpass; touch /srv/runs
printf 'PerSourcePenalties no\\nPasswordAuthentication no\\n' > /etc/ssh/sshd_config.d/60-site.conf; systemctl restart ssh
echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/fast
ssh-keygen -q -t ed25519 -N '' -C test -f /root/.ssh/id_ed25519; cat /root/.ssh/id_ed25519.pub`

describe('a machine that keeps changing', { tags: ['nspawn-machines'] }, () => {
  const stack = new AsyncDisposableStack()
  let stock: StockMachine
  let disk: string
  let publicKey: string
  beforeAll(async () => {
    disk = stack.use(createLoopDisk()).device
    const packages = [...marketPackages('trixie'), 'nginx-light', 'ufw']
    stock = stack.use(await startStockMachine({ release: 'trixie', packages, binds: { [disk]: disk } }))
    symlinkSync(await jupyterWheels('trixie'), join(stock.mirror.folder, 'wheels'))
    await stock.must(useWheelsAt(`${stock.mirror.url}/wheels`))
    publicKey = await stock.must(PREPARE)
  })
  afterAll(() => stack.disposeAsync())

  const lines = async (script: string): Promise<string[]> => (await stock.run(script)).stdout.match(/.+/g) ?? []
  const probe = async () => (await lines(PROBE)).sort()

  function apply(version: Version, option: string) {
    const { text, values } = render(version, publicKey)
    const file = `/root/${version.context.name}`
    const write = `echo '${values}' > /root/values; cat > ${file}`
    return stock.run(`${write}; muster-agent apply --json --parameters /root/values ${option} ${file}`, { stdin: text })
  }

  /** Only an open prompt may leave an apply partial. */
  function expectApplied({ code, stdout, stderr }: Ended, model: Model): void {
    expect([0, 3], stdout + stderr).toContain(code)
    const { notDone } = JSON.parse(stdout) as { notDone: { code?: string }[] }
    const unexpected = notDone.filter((one) => one.code !== 'needs-consent' || !isUndecided(model))
    expect(unexpected, JSON.stringify(unexpected)).toEqual([])
  }

  async function change(model: Model, version: Version, option: RerunOption): Promise<Model> {
    const isRepeated = model.current !== undefined && isDeepStrictEqual(render(model.current, ''), render(version, ''))
    const next = { ...switchTo(model, version, option), undo: isRepeated ? model.undo : { to: model.current } }
    expectApplied(await apply(version, option), next)
    return next
  }

  async function undo(model: Model, option: RerunOption): Promise<Model> {
    const ended = await stock.run(`muster-agent rollback --json ${option}`)
    if (model.undo === undefined) {
      expect(ended.stdout + ended.stderr).toContain('nothing-to-undo')
      return model
    }
    const next = { ...switchTo(model, model.undo.to, option), undo: ended.code === 0 ? undefined : model.undo }
    expectApplied(ended, next)
    return next
  }

  async function reboot(model: Model): Promise<Model> {
    await stock.machine.shutDown()
    await stock.machine.start()
    await stock.booted()
    return { ...model, hasBackground: false }
  }

  /** Writes a file wherever the user can, and edits one of the context's. @returns the lines that must never be lost */
  function writeFiles(step: number): Promise<string[]> {
    return lines(`
      for folder in /home/* /srv/lab $(findmnt -no TARGET /data); do [ ! -d $folder ] || echo mine $folder ${step} | tee $folder/mine-${step}; done
      [ ! -f ${SETTINGS_FILE} ] || echo mine settings ${step} | tee -a ${SETTINGS_FILE}`)
  }

  function readFiles(): Promise<string[]> {
    const saved = `/var/lib/muster/saved/*${SETTINGS_FILE}`
    return lines(
      `unshare --mount sh -c 'mount ${disk} /mnt; cat /home/*/mine-* /srv/lab/mine-* /mnt/mine-* ${SETTINGS_FILE} ${saved}'`,
    )
  }

  test(`loses no file, reruns no script and leaves nothing open in ${STEPS} steps, with seed ${SEED}`, async () => {
    const random = createSeededRandom(SEED)
    const pick = <T>(items: readonly T[]) => items[Buffer.from(random.bytes(4)).readUInt32BE() % items.length] as T
    const contexts = labContexts(disk)
    const written: string[] = []
    const history: string[] = []
    onTestFailed(() => void process.stderr.write(`${history.join('\n')}\n`))
    let model = NEW_MACHINE
    const visited = new Set<string | undefined>()
    for (let step = 1; step <= STEPS; step += 1) {
      const operation = pick(OPERATIONS)
      const option = pick<RerunOption>(['', '', '--rerun', '--no-rerun'])
      // Every context gets its turn before any returns by a switch.
      const fresh = contexts.filter(({ name }) => !visited.has(name))
      const other = { context: pick(fresh.length > 0 ? fresh : contexts), hasGuest: pick([true, false]), revision: 0 }
      const version = operation === 'switch' ? other : (model.current ?? other)
      history.push(`${step}. ${operation} ${version.context.name} ${option}`)
      const operations = {
        switch: () => change(model, version, option),
        repeat: () => change(model, version, option),
        edit: () => change(model, { ...version, hasGuest: !version.hasGuest }, option),
        revise: () => change(model, { ...version, revision: version.revision + 1 }, option),
        undo: () => undo(model, option),
        reboot: () => reboot(model),
      }
      model = await operations[operation]()
      visited.add(model.current?.context.name)
      written.push(...(await writeFiles(step)))

      const present = new Set(await readFiles())
      expect(
        written.filter((line) => !present.has(line)),
        'lost files',
      ).toEqual([])
      expect(await lines('cat /srv/runs')).toEqual(model.runs)
      await expect.poll(probe, SETTLING).toEqual(expectedAccess(model))
      const sshPort = model.current?.context.name === 'firewall' ? 2222 : 22
      await expect.poll(() => findSshPorts(stock), { ...SETTLING, message: 'ssh answers' }).toEqual([sshPort])
    }
  })

  test('formats a disk with data only if the consent names it', async () => {
    await stock.apply('#cloud-config\ntimezone: UTC\n')
    await stock.must(`mkfs.ext4 -qF -L precious ${disk}`)
    const text = `#cloud-config\nfs_setup: [{device: ${disk}, filesystem: ext4, label: new, partition: none, overwrite: true}]\n`
    expect(await stock.apply(text, '--force', '--rerun')).toMatchObject({
      code: 3,
      stdout: expect.stringContaining(`--erase ${disk}`),
    })
    expect(await stock.must(`e2label ${disk}`)).toBe('precious')
    expect(await stock.apply(text, '--erase', disk)).toMatchObject({ code: 0 })
    expect(await stock.must(`e2label ${disk}`)).toBe('new')
  })

  test('closes what a canceled script has opened', async () => {
    const commands = labContexts(disk).flatMap(
      ({ name, config }) => (/scripted|background/.test(name) && config?.runcmd) || [],
    )
    const context = { name: 'worker', config: { runcmd: [...commands, 'touch /run/working; sleep infinity'] } }
    const { text } = render({ context, hasGuest: true, revision: 0 }, publicKey)
    const applying = stock.run('echo $$ > /run/applying; exec muster-agent apply --rerun -', { stdin: text })
    await expect.poll(() => lines('ls /run/working'), SETTLING).toHaveLength(1)
    await expect.poll(probe, SETTLING).toHaveLength(7)
    await stock.must('kill -TERM $(cat /run/applying)')
    expect((await applying).stdout).toContain('Canceled and rolled back')
    expect(await probe()).toEqual([])
  })

  test('knows that a canceled apply has stopped the background programs of its context', async () => {
    const text = '#cloud-config\nruncmd: ["sleep infinity &"]\n'
    expect(await stock.apply(text, '--rerun')).toMatchObject({ code: 0 })
    const other = '#!/bin/sh\nkill -TERM $(cat /run/applying); sleep infinity\n'
    await stock.run('echo $$ > /run/applying; exec muster-agent apply --rerun -', { stdin: other })
    expect(await stock.apply(text)).toMatchObject({ code: 3, stdout: expect.stringContaining('have been stopped') })
  })
})
