/**
 * The preferences stored in the browser: the theme, and whether single-key shortcuts are enabled.
 */
import { computed, effect, signal } from '@preact/signals'
import { go, link, parameter } from './address.ts'

export type Theme = 'light' | 'dark' | 'system'

const stored = (name: string): string | null => {
  try {
    return localStorage.getItem(`mpreg.${name}`)
  } catch {
    return null
  }
}

function store(name: string, value: string): void {
  try {
    localStorage.setItem(`mpreg.${name}`, value)
  } catch {
    // If storage is unavailable, the preference only lasts until the window is closed.
  }
}

const THEMES: readonly string[] = ['light', 'dark', 'system'] satisfies Theme[]

export const theme = signal<Theme>(asTheme(stored('theme')))
export const singleKeys = signal(stored('keys') !== 'off')

function asTheme(text: string | null | undefined): Theme {
  return THEMES.includes(text ?? '') ? (text as Theme) : 'system'
}

const prefersDark = matchMedia('(prefers-color-scheme: dark)')
const systemIsDark = signal(prefersDark.matches)

export function applyPreferences(): void {
  prefersDark.addEventListener('change', ({ matches }) => {
    systemIsDark.value = matches
  })
  effect(() => {
    store('theme', theme.value)
    store('keys', singleKeys.value ? 'on' : 'off')
  })
  effect(() => {
    document.documentElement.dataset.theme = isDark.value ? 'dark' : 'light'
  })
}

/**
 * Whether the dark theme is active. A `theme` parameter in the URL overrides the stored preference.
 */
export const isDark = computed(() => {
  const wanted = asTheme(parameter('theme') ?? theme.value)
  return wanted === 'system' ? systemIsDark.value : wanted === 'dark'
})

export function toggleTheme(): void {
  theme.value = isDark.value ? 'light' : 'dark'
  if (parameter('theme') !== undefined) go(link(null, { theme: null }), true)
}
