import { Text, UnstyledButton } from '@mantine/core'
import type { Decision } from '@muster/clusters/costs/usage-series.ts'
import { IconCaretDownFilled } from '@tabler/icons-react'
import { useState } from 'react'
import { placeOf } from './step-chart.tsx'

interface DecisionMarksProps {
  readonly decisions: readonly Decision[]
  readonly from: number
  readonly to: number
  /** Of the picture below, in pixels. */
  readonly width: number
}

/** Width of a mark: fingers hit nothing smaller, and decisions that are closer share one. */
const MARK = 24

/** Marks above a picture. Each says why another number of machines was wanted, under the pointer and with the Tab key. */
export function DecisionMarks({ decisions, from, to, width }: DecisionMarksProps) {
  const [shown, setShown] = useState<readonly Decision[]>([])
  const time = new Intl.DateTimeFormat(undefined, {
    weekday: 'short',
    hour: '2-digit',
    minute: '2-digit',
    hourCycle: 'h23',
  })
  const wordsOf = (some: readonly Decision[]) => some.map(({ at, why }) => `${time.format(at)} ${why}`)
  const last = Math.max(0, Math.floor(width / MARK) - 1)
  const marks = Map.groupBy(decisions, ({ at }) => Math.min(last, Math.floor(placeOf(at, from, to, width) / MARK)))
  return (
    <>
      <Text size="sm" component="div" className="breakable" mih="3em" role="status">
        {shown.length === 0 && (
          <Text span size="sm" c="dimmed">
            {hintFor(decisions.length)}
          </Text>
        )}
        {wordsOf(shown).map((words) => (
          <div key={words}>{words}</div>
        ))}
      </Text>
      <div style={{ position: 'relative', height: MARK }}>
        {Array.from(marks, ([place, some]) => (
          <UnstyledButton
            key={place}
            aria-label={wordsOf(some).join('; ')}
            style={{ position: 'absolute', left: place * MARK, width: MARK, height: MARK }}
            onFocus={() => setShown(some)}
            onMouseEnter={() => setShown(some)}
            onClick={() => setShown(some)}
          >
            <IconCaretDownFilled size={MARK} color="var(--mantine-primary-color-light-color)" aria-hidden />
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
