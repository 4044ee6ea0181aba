import { withoutContext } from '../async-context.ts'
import { withoutSpans } from './without-spans.ts'

/**
 * Hides a statement from all tracers. Sentry has a context of its own, and makes a span for each
 * statement inside another span.
 */
export function untraced<T>(work: () => T): T {
  return withoutContext(() => withoutSpans(work))
}
