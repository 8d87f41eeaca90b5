import { renderPreinstall } from '@muster/contexts/cluster/preinstall.ts'
import { BUILD_PACKAGES } from '@muster/contexts/plugins/slurm/build-tools.ts'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type StockMachine, startStockMachine } from '../stock-images/stock-machine.ts'
import { untilTrue } from '../stock-images/test-packages.ts'
import { slurmPackages } from './packages.ts'

vi.setConfig({ testTimeout: 600_000, hookTimeout: 900_000 })

const CONTEXT = '[amiconfig]\nplugins=slurm\n[slurm]\nrole=head\nmunge_key=0123456789abcdef\n'
const SETUP = { cluster: 'lab', name: 'head-0', service: 'head', cloud: 'north' }

const PREINSTALL = renderPreinstall({
  context: 'muster/slurm-head',
  hasOverlay: false,
  hasUsers: false,
  home: undefined,
})

describe('the installation and the timers of a Slurm head', { tags: ['nspawn-machines'] }, () => {
  let head: StockMachine
  const asAda = (script: string) => head.run('runuser -l ada -c "bash -e"', { stdin: script })
  const apply = async (tools: 'on' | 'off', packages: string[]) =>
    expect(await head.applySetup(`${CONTEXT}build_tools=${tools}\n`, { ...SETUP, packages })).toEqual({
      outcome: 'applied',
      reasons: [],
    })

  beforeAll(async () => {
    head = await startStockMachine({
      release: 'trixie',
      packages: [...slurmPackages('trixie'), ...BUILD_PACKAGES.apt, 'bc'],
    })
    await head.must(`useradd --create-home ada; echo '127.0.1.1 head-0' >>/etc/hosts`)
  })
  afterAll(() => head?.remove())

  test('an early installation that fails leaves it to the apply to report the cause', async () => {
    await head.must(
      `echo 'DPkg::Pre-Invoke { "echo E: No space left on device; false"; };' >/etc/apt/apt.conf.d/99full`,
    )
    await head.must(PREINSTALL)
    await untilTrue(head, 'journalctl --unit muster-preinstall | grep "No space left"')
    const { reasons } = await head.applySetup(`${CONTEXT}build_tools=off\n`, SETUP)
    await head.must('rm /etc/apt/apt.conf.d/99full')
    expect(reasons.join()).toContain('No space left on device')
  })

  test('one that was killed halfway is completed by the apply', async () => {
    await head.must(`${PREINSTALL}
      timeout 120 sh -c 'until [ -e /usr/sbin/munged ]; do sleep 0.05; done'
      systemctl kill --signal=KILL muster-preinstall`)
    expect(await head.must('dpkg --audit || true')).not.toBe('')
    await apply('off', ['make'])
    expect(await head.must('dpkg --audit; scontrol ping')).toMatch(/^Slurmctld.* UP$/)
  })

  test("secrets are deleted once Slurm confirms that their job is gone, with their owner's rights", async () => {
    await head.must(
      'systemctl stop muster-job-secrets.timer; mkdir -p /srv/other/.muster-secrets; echo 9 >/srv/other/job',
    )
    const created =
      await asAda(`mkdir -p muster-runs/{queued,ended,forgotten,new,abandoned,elsewhere}/.muster-secrets; cd muster-runs
      sbatch --parsable --hold --array=1-100000 --wrap true >queued/job
      sbatch --parsable --hold --wrap true >ended/job; scancel $(<ended/job)
      echo 11 >elsewhere/job; echo other >elsewhere/cluster; cp /etc/muster-cluster ended/cluster
      echo 11 >forgotten/job; touch -d '61 minutes ago' abandoned/.muster-secrets; ln -s /srv/other link`)
    expect(created.code, created.stderr).toBe(0)
    const list = 'cd /home/ada/muster-runs; dirname */.muster-secrets | xargs'
    await head.must('systemctl stop slurmctld; systemctl start muster-job-secrets')
    expect(await head.must(list)).toBe('abandoned elsewhere ended forgotten link new queued')
    await head.must('systemctl start slurmctld muster-job-secrets.timer')
    await untilTrue(head, '! test -e /home/ada/muster-runs/forgotten/.muster-secrets')
    await head.must('systemctl start muster-job-secrets')
    expect(await head.must(list)).toBe('elsewhere link new queued')
  })

  test('without a mirror, the apply succeeds, and each missing tool says why it is missing', async () => {
    await head.mirror.stop()
    await apply('on', ['make'])
    for (const command of ['cc --version', 'python3 -m venv env'])
      expect(await asAda(command)).toMatchObject({
        code: 127,
        stderr: expect.stringMatching(/installation failed.*Failed to fetch.*next:/s),
      })
    expect(await asAda('make --version; python3 -c pass')).toMatchObject({ code: 0, stderr: '' })
  })

  test('after a power cut during their installation, callers wait for them, while other packages are added', async () => {
    await head.mirror.start()
    await head.must('! test -e /usr/bin/as && systemd-run --uid=ada cc --version')
    await untilTrue(head, 'test -e /usr/bin/as')
    await head.machine.cutPower()
    await head.machine.start()
    await head.booted()
    const [compiled, python] = await Promise.all([
      asAda(`echo 'int main() {}' | tee a.c >b.cc; cc a.c; cc a.c; make b; ./a.out; ./b; git init -q repository`),
      asAda('python3 -m venv env; env/bin/pip --version'),
      apply('on', ['make', 'bc']),
    ])
    for (const ended of [compiled, python])
      expect(ended).toMatchObject({ code: 0, stderr: expect.stringContaining('This happens only once') })
    expect(await head.must('dpkg --audit; find /usr/local/lib -name "*.pth"')).toBe('')
  })

  test('a tool that somebody has removed comes back', async () => {
    await head.must('dpkg --remove make')
    expect(await asAda('make --version')).toMatchObject({ code: 0, stdout: expect.stringContaining('GNU Make') })
  })
})
