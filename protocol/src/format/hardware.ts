import type { Hardware } from '../wire/order-messages.ts'

/** One kind of part, with a line for each of them; without lines nobody knows. */
export interface HardwareFact {
  readonly label: string
  readonly lines: readonly string[]
}

/** What a machine is made of, for people. */
export function hardwareFacts(hardware: Hardware): readonly HardwareFact[] {
  const { processor, disks, graphics, network, virtualization = 'none found' } = hardware
  return [
    { label: 'Processor', lines: processor === undefined ? [] : [processor] },
    {
      label: 'Disks',
      lines: listed(disks.map(({ name, model, sizeMiB }) => `${name} ${model}, ${sizeWords(sizeMiB)}`)),
    },
    { label: 'Graphics', lines: listed(graphics.map(({ model }) => model)) },
    {
      label: 'Network cards',
      lines: listed(
        network.map(({ name, mac, speedMbps }) => {
          return `${name} ${mac}${speedMbps === undefined ? '' : `, ${speedMbps} Mbit/s`}`
        }),
      ),
    },
    { label: 'Virtualization', lines: [virtualization] },
  ]
}

function listed(lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? ['none'] : lines
}

function sizeWords(sizeMiB: number): string {
  return sizeMiB < 1024 ? `${sizeMiB} MiB` : `${(sizeMiB / 1024).toFixed(1)} GiB`
}
