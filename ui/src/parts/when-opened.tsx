/**
 * A collapsible section whose content is only rendered, and therefore only fetched, while it is
 * open.
 */
import { useSignal } from '@preact/signals'
import type { ComponentChildren } from 'preact'

interface WhenOpenedProps {
  readonly title: string
  readonly children: ComponentChildren
}

export function WhenOpened({ children, title }: WhenOpenedProps) {
  const isOpen = useSignal(false)
  return (
    <details class="more-charts" onToggle={(event) => (isOpen.value = event.currentTarget.open)}>
      <summary>{title}</summary>
      {isOpen.value && children}
    </details>
  )
}
