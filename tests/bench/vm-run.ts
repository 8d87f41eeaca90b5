import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { machineArguments } from '@muster/clouds/hypervisors/qemu/arguments.ts'
import { createSeedImage } from '@muster/runtime/files/seed-image.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { explainMissing } from '../needs/missing.ts'
import { type Computer, createComputer } from '../own-computer/computer.ts'
import type { Benchmark } from './report.ts'
import { median } from './statistics.ts'

/** Maximum number of runs. Each takes about five minutes. */
const MAX_RUNS = 2
const MAX_RATIO = 1.2
const USER_DATA = '#cloud-config\npackages: [rsync, sshfs]\n'
const CHECK = `'rsync --version && sshfs --version'`
const IMAGE = 'images/cloud/trixie/latest/debian-13-generic-amd64.qcow2'

const WITH_MUSTER = `muster vm run tools.yaml --cpus 1 --image stock.qcow2 2>&1
ssh tools ${CHECK}`

const WITH_QEMU = `qemu-img create -q -f qcow2 -F qcow2 -b stock.qcow2 bare.qcow2 20G
qemu-system-x86_64 ${machineArguments('x64', 'tcg', undefined).join(' ')} -m 2048 -display none -device VGA \\
  -drive file=bare.qcow2,if=virtio -drive file=seed.iso,format=raw,if=virtio,readonly=on -device virtio-rng-pci \\
  -netdev user,id=net,hostfwd=tcp:127.0.0.1:2222-:22 -device virtio-net-pci,netdev=net,romfile= \\
  -serial file:console -pidfile pid -daemonize
timeout 1200 sh -c 'until grep -q "Cloud-init .* finished" console; do sleep 0.5; done'
ssh -p 2222 -i key -o StrictHostKeyChecking=no root@127.0.0.1 ${CHECK}
kill "$(cat pid)"`

/** Measures the time from a downloaded image to a login with the packages installed. */
export const vmRun: Benchmark = {
  name: 'vm-run',
  title: 'muster vm run, compared with the same image and packages under bare QEMU and cloud-init',
  missing: () => explainMissing('own-computer'),
  async run({ runs, report }) {
    await using computer = await createComputer()
    await prepare(computer)
    const time = async (commands: string) => {
      const startedAt = systemClock.monotonic()
      await computer.run(commands)
      return (systemClock.monotonic() - startedAt) / 1000
    }
    const [muster, bare]: [number[], number[]] = [[], []]
    for (let run = 0; run < Math.min(runs, MAX_RUNS); run++) {
      const [ours, theirs] = await Promise.all([time(WITH_MUSTER), time(WITH_QEMU)])
      muster.push(ours)
      bare.push(theirs)
      await computer.run('muster vm delete tools --yes')
      report(`vm-run: Muster ${ours.toFixed(0)} s, bare QEMU ${theirs.toFixed(0)} s`)
    }
    const ratio = median(muster) / median(bare)
    return {
      name: vmRun.name,
      title: vmRun.title,
      rows: Object.entries({ Muster: muster, 'QEMU and cloud-init': bare }).map(([what, seconds]) => ({
        what,
        numbers: { 'median s': median(seconds), 'longest s': Math.max(...seconds) },
      })),
      targets: [
        { goal: `at most ${MAX_RATIO} times as long as bare QEMU`, measured: ratio, isMet: ratio <= MAX_RATIO },
      ],
      notes: [
        'both are emulated with one CPU, and run at the same time, so that they meet the same load',
        'both get their host key in the seed, and their packages from a local mirror; the download is not counted',
      ],
    }
  },
}

async function prepare(computer: Computer): Promise<void> {
  const path = (name: string) => join(computer.home, name)
  writeFileSync(path('stock.qcow2'), readFileSync(join(computer.mirror.folder, IMAGE)))
  await computer.write('tools.yaml', USER_DATA)
  const publicKey = await computer.run(`ssh-keygen -q -t ed25519 -N '' -f key; cat key.pub`)
  const config = {
    disable_root: false,
    ssh: { emit_keys_to_console: false },
    ssh_keys: { ed25519_private: readFileSync(path('key'), 'utf8'), ed25519_public: publicKey },
  }
  const seed = createSeedImage('cidata', {
    'meta-data': JSON.stringify({ 'instance-id': 'bare', 'public-keys': [publicKey] }),
    'user-data': USER_DATA,
    'vendor-data': `#cloud-config\n${JSON.stringify(config)}\n`,
  })
  writeFileSync(path('seed.iso'), seed)
}
