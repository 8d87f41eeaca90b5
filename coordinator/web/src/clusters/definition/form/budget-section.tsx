import { NativeSelect, SimpleGrid } from '@mantine/core'
import { useState } from 'react'
import { type EditableForm, FormSection, NumberField } from './fields.tsx'

const MACHINE_HOURS = 'machine hours'

interface BudgetSectionProps {
  readonly form: EditableForm
  /** Those of the chosen clouds' prices. A budget in any other currency could not be enforced. */
  readonly currencies: readonly string[]
}

/** A spending limit in money or machine hours. */
export function BudgetSection({ form, currencies }: BudgetSectionProps) {
  const { budget } = form.values
  // The file has no place for the unit and the period while the limit is empty.
  const [chosen, setChosen] = useState(budget && { unit: budget.currency ?? MACHINE_HOURS, per: String(budget.per) })
  const shown = {
    limit: budget?.machineHours ?? budget?.amount,
    unit: currencies[0] ?? MACHINE_HOURS,
    per: 'month',
    ...chosen,
  }
  const change = (changes: Partial<typeof shown>) => {
    const { limit, unit, per } = { ...shown, ...changes }
    setChosen({ unit, per })
    const next = unit === MACHINE_HOURS ? { machineHours: limit, per } : { amount: limit, currency: unit, per }
    form.set(['budget'], limit === undefined ? undefined : next)
  }
  return (
    <FormSection title="Budget" lead="Once it is spent, no more workers are launched. Running machines keep running.">
      <SimpleGrid cols={{ base: 2, sm: 3 }} spacing="xs">
        <NumberField
          label="Spending limit"
          placeholder="None"
          hasDecimals
          initial={shown.limit}
          error={form.errorAt(['budget', 'amount']) ?? form.errorAt(['budget', 'machineHours'])}
          onChange={(limit) => change({ limit })}
        />
        <NativeSelect
          label="Unit"
          data={[...new Set([...currencies, shown.unit, MACHINE_HOURS])]}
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
