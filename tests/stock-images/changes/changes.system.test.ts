import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { createSeededRandom } from '@muster/runtime/time/random.ts'
import { afterAll, beforeAll, describe, expect, onTestFailed, test, vi } from 'vitest'
import type { Ended } from '../../program.ts'
import { createLoopDisk } from '../loop-disk.ts'
import { findSshPorts } from '../ssh-ports.ts'
import type { StockMachine } from '../stock-machine.ts'
import { commandFor, startStockMachine } from '../stock-machine.ts'
import type { Version } from './lab-contexts.ts'
import { EXERCISE_FILE, labContexts, PROBE, render, SETTINGS_FILE } from './lab-contexts.ts'
import type { Model, RerunOption } from './machine-model.ts'
import { expectedAccess, isUndecided, NEW_MACHINE, switchTo, waitingFor } from './machine-model.ts'

/*
 * A machine goes through random applies, edits, automatic updates, switches, undos and reboots, while a user keeps
 * writing files and editing those of the context.
 * MUSTER_SEED chooses the sequence, and MUSTER_STEPS its length.
 */

vi.setConfig({ testTimeout: 3_600_000, hookTimeout: 900_000 })

const SEED = Number(process.env['MUSTER_SEED'] ?? 1)
const STEPS = Number(process.env['MUSTER_STEPS'] ?? 40)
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
  'automatic edit',
  'automatic edit',
  'automatic revision',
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
    const packages = ['nginx-light', 'ufw']
    stock = stack.use(await startStockMachine({ release: 'trixie', packages, binds: { [disk]: disk } }))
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

  /** Only an open prompt or a failing script may leave an apply partial. */
  function expectApplied({ code, stdout, stderr }: Ended, model: Model): void {
    expect([0, 3], stdout + stderr).toContain(code)
    const { notDone } = JSON.parse(stdout) as { notDone: { code?: string }[] }
    const excused = [
      ...(isUndecided(model) ? ['needs-consent'] : []),
      ...(model.current?.context.fails ? ['script-failed'] : []),
    ]
    const unexpected = notDone.filter(({ code = '' }) => !excused.includes(code))
    expect(unexpected, JSON.stringify(unexpected)).toEqual([])
  }

  function applyAutomatically(name: string, text: string) {
    return stock.run(`${commandFor(join(import.meta.dirname, 'automatic-update.ts'))} ${name}`, { stdin: text })
  }

  const isWaiting = ({ stdout }: Ended) => stdout.includes('"errorCode":"needs-answer"')

  function afterApply(model: Model, version: Version, option: RerunOption): Model {
    const isRepeated = model.current !== undefined && isDeepStrictEqual(render(model.current, ''), render(version, ''))
    return { ...switchTo(model, version, option), undo: isRepeated ? model.undo : { to: model.current } }
  }

  async function change(model: Model, version: Version, option: RerunOption): Promise<Model> {
    const next = afterApply(model, version, option)
    const ended = await apply(version, option)
    if (!/"errorCode": ?"needs-answer"/.test(ended.stdout)) {
      expectApplied(ended, next)
      return next
    }
    expect([option, isUndecided(next)], ended.stdout).toEqual(['', true])
    const isUpdate = version.context === model.current?.context
    return { ...model, isGuestWithdrawn: model.isGuestWithdrawn || (isUpdate && !version.hasGuest) }
  }

  async function update(model: Model, version: Version): Promise<Model> {
    // Only a machine that has a context gets its new versions, and those bring no parameter values.
    if (model.current?.context.config === undefined) return change(model, version, '')
    const ended = await applyAutomatically(version.context.name, render(version, publicKey).text)
    expect(['maybe', isWaiting(ended) ? 'always' : 'never'], ended.stdout + ended.stderr).toContain(
      waitingFor(model, version),
    )
    if (isWaiting(ended)) return { ...model, isGuestWithdrawn: model.isGuestWithdrawn || !version.hasGuest }
    expect(ended.stdout, ended.stderr).toMatch(/"outcome":"(?:applied|unchanged)"/)
    return afterApply(model, version, '')
  }

  /** Returns what a step must not change as long as the machine keeps its context. */
  async function readUntouched({ current }: Model): Promise<readonly string[]> {
    const unit = { share: 'share', web: 'nginx' }[current?.context.name ?? '']
    const invocation = unit === undefined ? [] : await lines(`systemctl show -p InvocationID,ActiveState ${unit}`)
    return [...(await lines(`cat ${SETTINGS_FILE}`)), ...invocation]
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
      [ ! -f ${SETTINGS_FILE} ] || echo mine settings ${step} | tee -a ${SETTINGS_FILE}
      [ ! -f ${EXERCISE_FILE} ] || echo mine exercise ${step} | tee -a ${EXERCISE_FILE}`)
  }

  function readFiles(): Promise<string[]> {
    const saved = `/var/lib/muster/saved/*${SETTINGS_FILE}`
    return lines(
      `unshare --mount sh -c 'mount ${disk} /mnt; cat /home/*/mine-* /srv/lab/mine-* /mnt/mine-* ${SETTINGS_FILE} ${saved}'
      runuser -u debian -- sh -c 'cat ${EXERCISE_FILE} /var/lib/muster-saved/*${EXERCISE_FILE}'`,
    )
  }

  let exerciseRevision: number | undefined

  /** Her edits stay while the revision does, even if the machine has had other contexts in between. */
  async function expectExerciseKept({ current }: Model, before: readonly string[]): Promise<void> {
    if (current?.context.name !== 'exercise') return
    if (current.revision === exerciseRevision) expect(await lines(`cat ${EXERCISE_FILE}`)).toEqual(before)
    exerciseRevision = current.revision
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
        'automatic edit': () => update(model, { ...version, hasGuest: !version.hasGuest }),
        'automatic revision': () => update(model, { ...version, revision: version.revision + 1 }),
        undo: () => undo(model, option),
        reboot: () => reboot(model),
      }
      const before = { model, untouched: await readUntouched(model), exercise: await lines(`cat ${EXERCISE_FILE}`) }
      model = await operations[operation]()
      if (model.current?.context === before.model.current?.context && operation !== 'reboot') {
        expect(await readUntouched(model), 'what the step did not touch').toEqual(before.untouched)
        if (model.current?.revision === before.model.current?.revision)
          expect(await lines(`cat ${EXERCISE_FILE}`)).toEqual(before.exercise)
      }
      await expectExerciseKept(model, before.exercise)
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

  test('keeps a service working while the update of its template waits', async () => {
    const dashboard = (title: string, motd: string) => {
      const unit = '[Service]\nEnvironmentFile=/etc/dash.env\nExecStart=/usr/bin/python3 -m http.server $PORT\n'
      const files = [
        { path: '/etc/motd', content: motd },
        { path: '/etc/dash.env', content: `PORT=@PORT@\nTITLE=${title}\n` },
        { path: '/etc/systemd/system/dash.service', content: unit },
      ]
      const runcmd = ['sed -i s/@PORT@/8014/ /etc/dash.env', 'systemctl start dash']
      return `#cloud-config\n${JSON.stringify({ write_files: files, runcmd })}\n`
    }
    const read = () => lines('cat /etc/dash.env /etc/motd; systemctl show -p InvocationID,ActiveState dash')
    expect(await stock.apply(dashboard('one', 'one\n'), '--rerun')).toMatchObject({ code: 0 })
    expect((await applyAutomatically('context.txt', dashboard('one', 'two\n'))).stdout).toContain('"outcome":"applied"')
    const working = await read()
    expect(working).toEqual(expect.arrayContaining(['PORT=8014', 'two', 'ActiveState=active']))
    expect(isWaiting(await applyAutomatically('context.txt', dashboard('two', 'three\n')))).toBe(true)
    expect(await read()).toEqual(working)
    expect(await stock.apply(dashboard('two', 'three\n'), '--rerun')).toMatchObject({ code: 0 })
    expect(await read()).toEqual(expect.arrayContaining(['PORT=8014', 'TITLE=two', 'ActiveState=active']))
  })

  test('leaves a stopped service and a removed package alone, until a repair', async () => {
    const text = '#cloud-config\npackages: [nginx-light]\n[cernvm]\nservices=idle\n'
    await stock.must(`printf '[Service]\\nExecStart=/bin/sleep infinity\\n' > /etc/systemd/system/idle.service`)
    const read = () => lines('systemctl is-active idle; dpkg -s nginx-light | grep -o installed$')
    expect(await stock.apply(text)).toMatchObject({ code: 0 })
    await stock.must('systemctl stop idle; dpkg --purge nginx-light')
    expect(await stock.apply(text)).toMatchObject({ code: 0, stdout: expect.stringMatching(/(?:\[drift\].*){2}/s) })
    expect(await read()).toEqual(['inactive'])
    expect(await stock.apply(text, '--force')).toMatchObject({ code: 0 })
    expect(await read()).toEqual(['active', 'installed'])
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
