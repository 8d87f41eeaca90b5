import { Text, UnstyledButton } from '@mantine/core'
import type { Decision } from '@muster/clusters/costs/usage-series.ts'
import { IconCaretDownFilled } from '@tabler/icons-react'
import { useState } from 'react'
import { xOf } from './step-chart.tsx'

interface DecisionMarkersProps {
  readonly decisions: readonly Decision[]
  readonly from: number
  readonly to: number
  /** Width of the chart, in pixels. */
  readonly width: number
}

/** Width of a marker in pixels, which is the minimum touch target. Decisions closer than this share a marker. */
const MARKER_SIZE = 24

/** Markers above a chart. Hovering or focusing one shows why the desired machine count changed. */
export function DecisionMarkers({ decisions, from, to, width }: DecisionMarkersProps) {
  const [shown, setShown] = useState<readonly Decision[]>([])
  const time = new Intl.DateTimeFormat(undefined, {
    weekday: 'short',
    hour: '2-digit',
    minute: '2-digit',
    hourCycle: 'h23',
  })
  const formatDecisions = (some: readonly Decision[]) => some.map(({ at, why }) => `${time.format(at)} ${why}`)
  const last = Math.max(0, Math.floor(width / MARKER_SIZE) - 1)
  const markers = Map.groupBy(decisions, ({ at }) => Math.min(last, Math.floor(xOf(at, from, to, width) / MARKER_SIZE)))
  return (
    <>
      <Text size="sm" component="div" className="breakable" mih="3em" role="status">
        {shown.length === 0 && (
          <Text span size="sm" c="dimmed">
            {hintFor(decisions.length)}
          </Text>
        )}
        {formatDecisions(shown).map((label) => (
          <div key={label}>{label}</div>
        ))}
      </Text>
      <div style={{ position: 'relative', height: MARKER_SIZE }}>
        {Array.from(markers, ([position, some]) => (
          <UnstyledButton
            key={position}
            aria-label={formatDecisions(some).join('; ')}
            style={{ position: 'absolute', left: position * MARKER_SIZE, width: MARKER_SIZE, height: MARKER_SIZE }}
            onFocus={() => setShown(some)}
            onMouseEnter={() => setShown(some)}
            onClick={() => setShown(some)}
          >
            <IconCaretDownFilled size={MARKER_SIZE} color="var(--mantine-primary-color-light-color)" aria-hidden />
          </UnstyledButton>
        ))}
      </div>
    </>
  )
}

function hintFor(count: number): string {
  return count === 0
    ? 'No scaling decisions in this period.'
    : 'Each marker is a scaling decision. Hover over it or focus it with Tab to see the reason.'
}
