/** Measures the width of the page and its elements, for content that is drawn to fit. */
import { type ReadonlySignal, signal, useSignal } from '@preact/signals'
import type { RefObject } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

/** Whether the page is as narrow as a phone, in which case table rows have two lines. */
export const isNarrow = matching('(max-width: 720px)')

function matching(query: string): ReadonlySignal<boolean> {
  const media = matchMedia(query)
  const matches = signal(media.matches)
  media.addEventListener('change', () => {
    matches.value = media.matches
  })
  return matches
}

/**
 * Returns a ref for an element and that element's width in pixels. The width is 0 until the element
 * is mounted.
 */
export function useWidth<E extends HTMLElement>(): readonly [RefObject<E | null>, number] {
  const element = useRef<E>(null)
  const width = useSignal(0)
  useLayoutEffect(() => {
    const { current } = element
    if (current === null) return
    const measure = (): void => {
      width.value = current.clientWidth
    }
    measure()
    const watch = new ResizeObserver(measure)
    watch.observe(current)
    return () => watch.disconnect()
  }, [])
  return [element, width.value]
}
