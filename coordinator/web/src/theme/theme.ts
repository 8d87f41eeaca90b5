import { Anchor, type CSSVariablesResolver, createTheme, type MantineColorsTuple } from '@mantine/core'

/** Petrol, the brand color. White text on shade 7 has a contrast ratio above 4.5. */
const petrol: MantineColorsTuple = [
  '#e3fafc',
  '#c5f0f5',
  '#99e2ec',
  '#66d0df',
  '#3bbccf',
  '#1ba3b8',
  '#108ba0',
  '#0b7285',
  '#0a6070',
  '#084c59',
]

/** The shared theme. It uses system fonts, because the pages load no external resources. */
export const theme = createTheme({
  primaryColor: 'petrol',
  colors: { petrol },
  primaryShade: 7,
  autoContrast: true,
  defaultRadius: 'md',
  fontFamily: 'system-ui, -apple-system, "Segoe UI", Roboto, "Noto Sans", "DejaVu Sans", sans-serif',
  fontFamilyMonospace: 'ui-monospace, "SF Mono", "Cascadia Mono", Menlo, "DejaVu Sans Mono", monospace',
  headings: {
    fontWeight: '650',
    sizes: { h1: { fontSize: '1.6rem' }, h2: { fontSize: '1.15rem' }, h3: { fontSize: '1rem' } },
  },
  respectReducedMotion: true,
  // Underline links, because color alone does not distinguish them from the surrounding text.
  components: { Anchor: Anchor.extend({ defaultProps: { underline: 'always' } }) },
})

/** Overrides the secondary and error text colors to keep their contrast ratio above 4.5 in both color schemes. */
export const cssVariables: CSSVariablesResolver = () => ({
  variables: {},
  light: {
    '--mantine-color-error': 'var(--mantine-color-red-9)',
    '--mantine-color-red-text': 'var(--mantine-color-red-9)',
    '--mantine-color-dimmed': '#5a6570',
  },
  dark: {
    '--mantine-color-error': 'var(--mantine-color-red-4)',
    '--mantine-color-dimmed': '#a6adb5',
  },
})
