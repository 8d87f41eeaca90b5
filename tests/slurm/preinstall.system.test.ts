import { renderPreinstall } from '@muster/contexts/cluster/preinstall.ts'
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

describe('an early installation that fails', { tags: ['nspawn-machines'] }, () => {
  let head: StockMachine

  beforeAll(async () => {
    head = await startStockMachine({ release: 'trixie', packages: slurmPackages('trixie') })
    await head.must(`echo '127.0.1.1 head-0' >>/etc/hosts`)
  })
  afterAll(() => head?.remove())

  test('leaves it to the apply to report the cause', async () => {
    await head.must(
      `echo 'DPkg::Pre-Invoke { "echo E: No space left on device; false"; };' >/etc/apt/apt.conf.d/99full`,
    )
    await head.must(PREINSTALL)
    await untilTrue(head, 'journalctl --unit muster-preinstall | grep "No space left"')
    const { reasons } = await head.applySetup(CONTEXT, SETUP)
    await head.must('rm /etc/apt/apt.conf.d/99full')
    expect(reasons.join()).toContain('No space left on device')
  })

  test('is completed by the apply, even if it was killed halfway', async () => {
    await head.must(`${PREINSTALL}
      timeout 120 sh -c 'until [ -e /usr/sbin/munged ]; do sleep 0.05; done'
      systemctl kill --signal=KILL muster-preinstall`)
    expect(await head.must('dpkg --audit || true')).not.toBe('')
    expect(await head.applySetup(CONTEXT, SETUP)).toEqual({ outcome: 'applied', reasons: [] })
    expect(await head.must('dpkg --audit; scontrol ping')).toMatch(/^Slurmctld.* UP$/)
  })
})
