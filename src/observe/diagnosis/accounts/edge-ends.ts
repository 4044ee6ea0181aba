/**
 * Joins the two ends of the calls that one subject makes. Its child is what it has measured itself,
 * because that exists whichever cluster the callee is in. The callee's end stands in only for a
 * caller that measures nothing, such as a handler in a process without monitoring.
 *
 * Both ends are also kept for each node of the callee, as lines that are not children. edges.ts
 * compares them.
 */
import { ASKED, OPEN_WORK } from '../../../core/wire/index.ts'
import { type Entry, type Line, NOTHING, SERVED, type SheetLine } from './entries.ts'

export function isEdgeEnd({ kind, operation }: Line): boolean {
  return operation === SERVED || (kind === 'call' && operation === ASKED)
}

/**
 * Returns the lines of a subject's sheet.
 * @param entries All entries of the subject for some time, from all nodes.
 * @param earlier Its recent lines. The two ends of a call may fall into different intervals.
 */
export function linesOfEntries(
  entries: readonly Entry[],
  earlier: () => readonly SheetLine[] = () => [],
): SheetLine[] {
  const hasCalls = entries.some(({ line }) => line.kind === 'call' && line.isChild)
  const asking = [...entries, ...(hasCalls ? earlier() : [])].filter(isAsked)
  const measured = new Set(asking.map(({ line }) => line.name))
  const lines: SheetLine[] = []
  const ends: SheetLine[] = []
  for (const entry of entries) {
    const { line, node, sums } = entry
    const { kind, name, service } = line
    if (isAsked(entry)) {
      const { shapes: _, ...atNode } = sums
      ends.push({ line, sums: atNode })
      lines.push(...childrenOf(entry))
    } else if (kind !== 'call' || !line.isChild || !measured.has(name)) lines.push({ line, sums })
    else {
      if (node !== undefined)
        ends.push({ line: { kind, name, service, operation: SERVED, part: node }, sums })
      // Only the callee knows the size of its answers.
      if (sums.bytes > 0) lines.push({ line, sums: { ...NOTHING, bytes: sums.bytes } })
    }
  }
  return [...lines, ...ends]
}

/** Divides the caller's end into the calls that have ended and those that are open. */
function childrenOf({ line: { kind, name }, sums }: SheetLine): SheetLine[] {
  const line = { kind, name, isChild: true } as const
  const { openMs } = sums
  const ended = { line, sums: { ...sums, openMs: 0 } }
  if (openMs === 0) return [ended]
  const open = { line: { ...line, operation: OPEN_WORK }, sums: { ...NOTHING, openMs } }
  return sums.count === 0 ? [open] : [ended, open]
}

function isAsked({ line }: SheetLine): boolean {
  return line.kind === 'call' && line.operation === ASKED
}
