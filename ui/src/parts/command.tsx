/**
 * Commands that can be copied. They come ready and quoted from the node: no page puts one together.
 */
import { useSignal } from '@preact/signals'
import { Sentence } from './links.tsx'

const ANSWER_MS = 1_500

/** Those that show more of what a page is about. */
export function Commands({ children: commands }: { readonly children: readonly string[] }) {
  return (
    <>
      {commands.map((command) => (
        <Command key={command}>{command}</Command>
      ))}
    </>
  )
}

interface CommandProps {
  readonly children: string
  /**
   * Whose machine it is for: a node, or the address of a client. Absent: it does the same on any.
   */
  readonly machine?: string | undefined
}

export function Command({ children: text, machine }: CommandProps) {
  if (text === '') return null
  return (
    <div class="command">
      <code>{text}</code>
      <Copy>{text}</Copy>
      {machine !== undefined && (
        <span class="faint">
          <Sentence text={`on the machine of ${machine}`} />
        </span>
      )}
    </div>
  )
}

/** @param label default: the text itself */
export function Copy({
  children: text,
  label = text,
}: {
  readonly children: string
  readonly label?: string
}) {
  const answer = useSignal('Copy')
  const copy = async (): Promise<void> => {
    answer.value = await navigator.clipboard.writeText(text).then(
      () => 'Copied',
      // Pages that are not served from this machine or by https may not write to the clipboard.
      () => 'Select it, and copy',
    )
    setTimeout(() => {
      answer.value = 'Copy'
    }, ANSWER_MS)
  }
  return (
    <button type="button" aria-label={`Copy: ${label}`} onClick={copy}>
      {answer}
    </button>
  )
}
