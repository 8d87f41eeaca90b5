import { Group, Text } from '@mantine/core'
import type { ReactNode } from 'react'
import { type Scale, type Step, stepPath, timeTicks, valueTicks } from './step-lines.ts'

/** One series in a chart. Dash patterns distinguish series without relying on color. */
export interface ChartLine {
  readonly name: string
  /** A theme color name, such as `teal`. */
  readonly color: string
  readonly dashes?: string
  readonly steps: readonly Step[]
}

interface StepChartProps {
  /** Text alternative for screen readers. */
  readonly label: string
  readonly lines: readonly ChartLine[]
  readonly from: number
  readonly to: number
  /** Width of the chart, in pixels. */
  readonly width: number
  readonly isInteger: boolean
  /** Content above the chart, positioned with `xOf`. */
  readonly markers?: ReactNode
}

/** Left margin for the value labels, in pixels. `BOTTOM` is the margin for the time labels. */
const LEFT = 36
const BOTTOM = 20
const TOP = 6
const HEIGHT = 180

/** Returns the x coordinate of a time, in pixels from the chart's left edge. */
export function xOf(at: number, from: number, to: number, width: number): number {
  return LEFT + ((at - from) / (to - from)) * Math.max(1, width - LEFT - 2)
}

/** Step chart over time. Unknown values are drawn as gaps. */
export function StepChart({ label, lines, from, to, width, isInteger, markers }: StepChartProps) {
  const max = Math.max(0, ...lines.flatMap(({ steps }) => steps.map(({ value = 0 }) => value)))
  const ticks = valueTicks(max, isInteger)
  const top = ticks.at(-1) ?? 1
  const scale: Scale = {
    x: (at) => xOf(at, from, to, width),
    y: (value) => TOP + (1 - value / top) * (HEIGHT - TOP - BOTTOM),
  }
  return (
    <figure style={{ margin: 0 }}>
      {markers}
      <svg width={width} height={HEIGHT} role="img" aria-label={label} style={{ display: 'block' }}>
        <Axes
          ticks={ticks}
          times={timeTicks(from, to)}
          scale={scale}
          width={width}
          isDay={to - from > 2 * 86_400_000}
        />
        {lines.map(({ name, color, dashes, steps }) => (
          <path
            key={name}
            d={stepPath(steps, to, scale)}
            fill="none"
            stroke={`var(--mantine-color-${color}-text)`}
            strokeWidth={2}
            strokeDasharray={dashes}
          />
        ))}
      </svg>
      <Group component="figcaption" gap="md" mt={4}>
        {lines.map(({ name, color, dashes }) => (
          <Group key={name} gap={6} wrap="nowrap">
            <svg width={24} height={8} aria-hidden>
              <line
                x1={0}
                x2={24}
                y1={4}
                y2={4}
                stroke={`var(--mantine-color-${color}-text)`}
                strokeWidth={2}
                strokeDasharray={dashes}
              />
            </svg>
            <Text size="sm">{name}</Text>
          </Group>
        ))}
      </Group>
    </figure>
  )
}

interface AxesProps {
  readonly ticks: readonly number[]
  readonly times: readonly number[]
  readonly scale: Scale
  readonly width: number
  /** Labels the time axis with weekdays instead of hours. */
  readonly isDay: boolean
}

function Axes({ ticks, times, scale, width, isDay }: AxesProps) {
  const format = new Intl.DateTimeFormat(
    undefined,
    isDay ? { weekday: 'short' } : { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' },
  )
  return (
    <g fontSize={12} fill="var(--mantine-color-dimmed)" stroke="none">
      {ticks.map((value) => (
        <g key={value}>
          <line
            x1={LEFT}
            x2={width}
            y1={scale.y(value)}
            y2={scale.y(value)}
            stroke="var(--mantine-color-default-border)"
          />
          <text x={LEFT - 6} y={scale.y(value) + 4} textAnchor="end">
            {value}
          </text>
        </g>
      ))}
      {times.map((at) => (
        <text key={at} x={scale.x(at)} y={HEIGHT - 4} textAnchor={scale.x(at) > width - 20 ? 'end' : 'middle'}>
          {format.format(at)}
        </text>
      ))}
    </g>
  )
}
