import { printable } from '@muster/protocol/encoding/printable.ts'
import { hardwareFacts } from '@muster/protocol/format/hardware.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { connectToMachine, openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import type { CliDeps } from '../../deps.ts'
import { findMachine } from '../../machines/find-machine.ts'
import { formatFields } from '../../terminal/table.ts'

/** Prints the hardware that a machine itself reports. The coordinator cannot read it. */
export async function showHardware(deps: CliDeps, reference: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  const machine = await findMachine(deps, api, reference)
  const { hardware } = await connectToMachine(deps, client, machine).inspect(['hardware'])
  if (hardware === undefined) deps.terminal.print(`${printable(machine.name)} did not report its hardware.`)
  else {
    const fields = hardwareFacts(hardware).flatMap(({ label, lines }) =>
      lines.map((line, index) => [index === 0 ? label.toLowerCase() : '', line] as const),
    )
    deps.terminal.print(formatFields(deps.terminal, fields))
  }
  deps.terminal.printJson({ machineId: machine.id, name: machine.name, hardware })
  return EXIT.done
}
