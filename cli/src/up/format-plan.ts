import { formatHourlyCost, formatPrice } from '@muster/clusters/costs/format-costs.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatTable } from '../terminal/table.ts'
import type { Terminal } from '../terminal/terminal.ts'
import type { PlanLine, UpPlan } from './plan.ts'

/**
 * Formats a plan: one table for each cloud, then the cost.
 *
 * @param headings - by cloud
 */
export function formatPlan(terminal: Terminal, plan: UpPlan, headings: ReadonlyMap<string, string>): string {
  // Details name the ports that are opened, so they wrap instead of being truncated.
  const unlimited = { paint: terminal.paint, columns: undefined }
  const tables = Array.from(
    Map.groupBy(plan.lines, ({ cloud }) => cloud),
    ([cloud, lines]) => {
      const isPriced = lines.some(({ price }) => price !== undefined)
      const rows = lines.map((line) => [
        line.action,
        line.kind,
        line.name,
        ...(isPriced ? [formatLinePrice(line)] : []),
        line.detail ?? '',
      ])
      const table = formatTable(
        unlimited,
        ['ACTION', 'RESOURCE', 'NAME', ...(isPriced ? ['PER HOUR'] : []), 'DETAILS'],
        rows,
      )
      return `${terminal.paint('bold', printable(headings.get(cloud) ?? cloud), 'errors')}\n${[table, ...formatFallbacks(lines)].join('\n').replaceAll(/^/gm, '  ')}\n`
    },
  )
  return [...tables, ...formatCosts(plan)].join('\n')
}

function formatFallbacks(lines: readonly PlanLine[]): readonly string[] {
  // The user's own computer has a quota, but never lacks the capacity for one flavor.
  const notes = lines
    .filter(({ isBilled }) => isBilled)
    .flatMap(({ flavor, fallbackFlavors = [] }) => {
      const names = fallbackFlavors.map(({ name }) => name).join(', ')
      return names === '' ? [] : printable(`If ${flavor?.name} has no capacity: ${names}`)
    })
  return [...new Set(notes)]
}

function formatLinePrice({ price, isBilled, max }: PlanLine): string {
  if (price === undefined) return isBilled ? 'unknown' : ''
  return formatPrice(price) + (max > 1 ? ' each' : '')
}

function formatCosts({ lines, now, most, otherCharges }: UpPlan): readonly string[] {
  if (!lines.some(({ isBilled }) => isBilled)) return ['Cost: none.']
  if ((most ?? now).prices.length === 0) return ['Cost: unknown, because no prices are published for these machines.']
  return [
    `Cost now:     ${formatHourlyCost(now, 'item')}`,
    `Cost at most: ${formatHourlyCost(most, 'item')}`,
    ...otherCharges.map((charges) => `Not included: ${charges}`),
  ]
}
