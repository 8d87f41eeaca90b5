import type { Hardware } from '@muster/protocol/wire/order-messages.ts'
import { aborted } from '@muster/runtime/async/aborted.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
// These, as the bundler cannot follow what the main file imports.
import { blockDevices } from 'systeminformation/linux/block-devices'
import { cpu } from 'systeminformation/linux/cpu'
import { gpu } from 'systeminformation/linux/gpu'
import { networkInterfaces } from 'systeminformation/linux/network-interfaces'
import { system as readSystem } from 'systeminformation/linux/system'

/** Time for all questions together; a tool of the system that hangs must not keep the owner waiting. */
const LIMIT_MS = 10_000
const MAX_ENTRIES = 50
const MAX_TEXT = 200
const MIB = 1024 * 1024

/** The package gives these two without a type. */
interface Processor {
  readonly manufacturer: string
  readonly brand: string
}
interface System {
  readonly virtual: boolean
  readonly virtualHost?: string
  readonly model: string
}

/**
 * The hardware of this machine, as far as it is known: in a container, or without tools like `lsblk` and `lspci`, that is
 * little. Slow, also to load: import this file dynamically, for an owner who asks.
 *
 * @throws the signal's reason when aborted
 */
export async function readHardware(clock: Clock, signal: AbortSignal): Promise<Hardware> {
  signal.throwIfAborted()
  const limit = timeoutSignal(clock, LIMIT_MS, signal)
  const tell = <T>(question: Promise<T>) => inTime(question, limit.signal)
  const [processor, disks, graphics, network, system] = await Promise.all([
    tell<Processor>(cpu()),
    tell(blockDevices()),
    tell(gpu()),
    tell(networkInterfaces()),
    tell<System>(readSystem()),
  ])
  limit.cancel()
  signal.throwIfAborted()
  const name = cut([processor?.manufacturer, processor?.brand].filter(Boolean).join(' '))
  const virtualization = system?.virtual === true ? cut((system.virtualHost || system.model).toLowerCase()) : ''
  return {
    ...(name === '' ? {} : { processor: name }),
    disks: (disks ?? [])
      .filter(({ type, size }) => type === 'disk' && size > 0)
      .slice(0, MAX_ENTRIES)
      .map(({ name, model, size }) => ({ name: cut(name), model: cut(model), sizeMiB: Math.round(size / MIB) })),
    graphics: (graphics ?? []).slice(0, MAX_ENTRIES).map(({ model, vram }) => ({
      model: cut(model),
      ...(vram !== null && vram > 0 ? { memoryMiB: Math.round(vram) } : {}),
    })),
    network: (network ?? [])
      .filter(({ internal }) => !internal)
      .slice(0, MAX_ENTRIES)
      .map(({ iface, mac, speed }) => ({
        name: cut(iface),
        mac: cut(mac),
        ...(speed !== null && speed > 0 ? { speedMbps: Math.round(speed) } : {}),
      })),
    ...(virtualization === '' ? {} : { virtualization }),
  }
}

/** The answer, or undefined when it fails or the time is over. */
function inTime<T>(question: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  return Promise.race([question.catch(() => undefined), aborted(signal)])
}

function cut(text: string | undefined): string {
  return (text ?? '').trim().slice(0, MAX_TEXT)
}
