/**
 * Shows shell commands with a copy button. The node sends each command complete and correctly
 * quoted, and the dashboard never builds one itself.
 */
import { useSignal } from '@preact/signals'
import { Sentence } from './links.tsx'

const FEEDBACK_MS = 1_500

/** Shows commands that give more detail on the subject of a page. */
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
   * The host on which the command must be run, given as a node or a client's address. It is omitted
   * if the command works the same on any host.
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

/**
 * A button that copies a text to the clipboard.
 *
 * @param label Describes the text for screen readers. Defaults to the text itself.
 */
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
      // Browsers only allow writing to the clipboard on pages served from localhost or over HTTPS.
      () => 'Select it, and copy',
    )
    setTimeout(() => {
      answer.value = 'Copy'
    }, FEEDBACK_MS)
  }
  return (
    <button type="button" aria-label={`Copy: ${label}`} onClick={copy}>
      {answer}
    </button>
  )
}
