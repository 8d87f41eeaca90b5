import { NativeSelect, SimpleGrid } from '@mantine/core'
import { useEffect, useState } from 'react'
import { type EditableForm, FormSection, NumberField } from './fields.tsx'

const CORE_HOURS = 'core-hours'

interface BudgetSectionProps {
  readonly form: EditableForm
  /** Those of the chosen clouds' prices, because no other could be enforced. Undefined until they are known. */
  readonly currencies: readonly string[] | undefined
}

/** A spending limit in money or core-hours. */
export function BudgetSection({ form, currencies }: BudgetSectionProps) {
  const { budget } = form.values
  // The file has no place for the unit and the period while the limit is empty.
  const [chosenUnit, setUnit] = useState(budget && (budget.currency ?? CORE_HOURS))
  const [period, setPeriod] = useState<string>(budget?.per ?? 'month')
  const shown = {
    limit: budget?.coreHours ?? budget?.amount,
    unit: chosenUnit ?? currencies?.[0] ?? CORE_HOURS,
    per: period,
  }
  const change = (changes: Partial<typeof shown>) => {
    const { limit, unit, per } = { ...shown, ...changes }
    if (changes.unit !== undefined || currencies !== undefined) setUnit(unit)
    setPeriod(per)
    const next = unit === CORE_HOURS ? { coreHours: limit, per } : { amount: limit, currency: unit, per }
    form.set(['budget'], limit === undefined ? undefined : next)
  }
  // A limit that was typed before the prices were known gets their currency, once.
  useEffect(() => {
    if (budget !== undefined && chosenUnit === undefined && currencies !== undefined) change({ unit: shown.unit })
  })
  return (
    <FormSection title="Budget" lead="Once it is spent, no more workers are launched. Running machines keep running.">
      <SimpleGrid cols={{ base: 2, sm: 3 }} spacing="xs">
        <NumberField
          label="Spending limit"
          placeholder="None"
          hasDecimals
          initial={shown.limit}
          error={form.errorAt(['budget', 'amount']) ?? form.errorAt(['budget', 'coreHours'])}
          onChange={(limit) => change({ limit })}
        />
        <NativeSelect
          label="Unit"
          data={[...new Set([...(currencies ?? []), shown.unit, CORE_HOURS])]}
          value={shown.unit}
          onChange={({ currentTarget }) => change({ unit: currentTarget.value })}
        />
        <NativeSelect
          label="Period"
          data={['month', 'day']}
          value={shown.per}
          onChange={({ currentTarget }) => change({ per: currentTarget.value })}
        />
      </SimpleGrid>
    </FormSection>
  )
}
