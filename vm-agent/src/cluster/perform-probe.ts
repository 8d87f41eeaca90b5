import { connect, isIPv6 } from 'node:net'
import type { ProbeSpec } from '@muster/mesh/mesh.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { environmentFor, ROOT_ACCOUNT } from '@muster/runtime/process/system-environment.ts'
import { type Clock, timeoutSignal } from '@muster/runtime/time/clock.ts'
import { probeHttp } from '../probes/probe-http.ts'

/** Fallback timeout of a probe, in case the caller's own timeout fails. */
const TIMEOUT_MS = 10_000
/** Output limit of a probe command. The output is discarded. */
const OUTPUT_LIMIT = 1024

/**
 * Runs one health probe: a TCP connection, a GET with a status below 400, or a command that exits with 0. Use it only
 * for probes from the signed definition, because commands run with the agent's privileges (without a shell).
 * @returns false, or rejects, if the probe failed
 */
export async function performProbe(
  deps: { readonly clock: Clock },
  spec: ProbeSpec,
  signal: AbortSignal,
): Promise<boolean> {
  const deadline = timeoutSignal(deps.clock, TIMEOUT_MS, signal)
  try {
    deadline.signal.throwIfAborted()
    switch (spec.type) {
      case 'tcp':
        return await canConnect(spec.address, spec.port, deadline.signal)
      case 'http': {
        const host = isIPv6(spec.address) ? `[${spec.address}]` : spec.address
        return (await probeHttp(new URL(`http://${host}:${spec.port}${spec.path}`), deadline.signal)) === undefined
      }
      case 'command':
        return await probeCommand(deps, spec.argv, deadline.signal)
    }
  } finally {
    deadline.cancel()
  }
}

function canConnect(host: string, port: number, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, signal })
    socket.once('error', () => resolve(false))
    socket.once('connect', () => {
      resolve(true)
      socket.destroy()
    })
  })
}

async function probeCommand(
  { clock }: { readonly clock: Clock },
  [program, ...args]: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  if (program === undefined) return false
  const { exitCode, isTimedOut } = await runProgram({
    argv: [program, ...args],
    env: environmentFor(ROOT_ACCOUNT),
    clock,
    timeoutMs: TIMEOUT_MS,
    outputLimit: OUTPUT_LIMIT,
    signal,
  })
  return exitCode === 0 && !isTimedOut
}
