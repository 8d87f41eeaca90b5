import { DataList } from '@mantine/core'
import type { ReactNode } from 'react'

/** A label and its value. Facts without a value are not shown. */
export interface Fact {
  readonly label: string
  readonly value: ReactNode
}

/** Renders facts as a description list. */
export function FactList({ facts }: { readonly facts: readonly Fact[] }) {
  return (
    <DataList labelWidth={130} size="sm">
      {facts
        .filter((fact) => fact.value !== undefined && fact.value !== '')
        .map((fact) => (
          <DataList.Item key={fact.label}>
            <DataList.ItemLabel>{fact.label}</DataList.ItemLabel>
            <DataList.ItemValue className="breakable">{fact.value}</DataList.ItemValue>
          </DataList.Item>
        ))}
    </DataList>
  )
}
