// Runs before the first paint, so that a dark page does not flash white. It is a separate file because the Content
// Security Policy forbids inline scripts. The storage key and the attribute are defined by Mantine.
;(() => {
  let preference = 'auto'
  try {
    preference = localStorage.getItem('mantine-color-scheme-value') || 'auto'
  } catch {
    // Storage is blocked, so follow the system setting.
  }
  const isDark = preference === 'dark' || (preference !== 'light' && matchMedia('(prefers-color-scheme: dark)').matches)
  document.documentElement.setAttribute('data-mantine-color-scheme', isDark ? 'dark' : 'light')
})()
