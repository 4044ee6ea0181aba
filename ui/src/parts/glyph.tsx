/**
 * Status icons. Each status has a shape, a colour and a word, so that no status is conveyed by
 * colour alone.
 */
import type { ComponentChild } from 'preact'
import type {
  ManagedStatus,
  ProblemSeverity,
} from '../../../src/core/wire/monitoring/management.ts'

export type Mark = 'ok' | 'warning' | 'critical' | 'gone' | 'info'

export const MARK_OF: Readonly<Record<ManagedStatus, Mark>> = {
  healthy: 'ok',
  degraded: 'warning',
  critical: 'critical',
  unavailable: 'gone',
  drained: 'info',
  detached: 'info',
}

export const WORD_OF: Readonly<Record<ManagedStatus, string>> = {
  healthy: 'healthy',
  degraded: 'degraded',
  critical: 'critical',
  unavailable: 'gone',
  drained: 'drained',
  detached: 'detached',
}

/** The CSS class for text that describes each status. */
export const TONE_OF: Readonly<Record<ManagedStatus, '' | 'warn' | 'crit'>> = {
  healthy: '',
  degraded: 'warn',
  critical: 'crit',
  unavailable: 'crit',
  drained: '',
  detached: '',
}

const WORDS: Readonly<Record<Mark, string>> = {
  ok: 'healthy',
  warning: 'warning',
  critical: 'critical',
  gone: 'gone',
  info: 'for information',
}

interface GlyphProps {
  readonly mark: Mark | ProblemSeverity
  /**
   * Set this if the status is also written next to the icon. The icon is then hidden from screen
   * readers.
   */
  readonly isQuiet?: boolean
  readonly word?: string
}

export function Glyph({ isQuiet = false, mark, word = WORDS[mark] }: GlyphProps) {
  // Nearly all items are healthy, and a plain dot is cheaper to render than an SVG.
  if (mark === 'ok')
    return isQuiet ? (
      <i class="glyph dot" aria-hidden="true" />
    ) : (
      <>
        <i class="glyph dot" role="img" aria-label={word} />{' '}
      </>
    )
  const shape = SHAPES[mark]
  // The trailing space keeps screen readers from joining the icon's label with the name that
  // follows.
  return isQuiet ? (
    <svg class={`glyph ${mark}`} viewBox="0 0 12 12" aria-hidden="true">
      {shape}
    </svg>
  ) : (
    <>
      <svg class={`glyph ${mark}`} viewBox="0 0 12 12" role="img" aria-label={word}>
        {shape}
      </svg>{' '}
    </>
  )
}

export function StatusGlyph({ status }: { readonly status: ManagedStatus }) {
  return <Glyph mark={MARK_OF[status]} word={WORD_OF[status]} />
}

const SHAPES: Readonly<Record<Exclude<Mark, 'ok'>, ComponentChild>> = {
  warning: <path d="M6 .9 11.6 11H.4Z" />,
  critical: <rect x="1" y="1" width="10" height="10" rx="1.5" />,
  gone: <path d="M1.8 1.8h8.4v8.4H1.8ZM1.8 10.2 10.2 1.8" />,
  info: <circle cx="6" cy="6" r="3.6" />,
}
