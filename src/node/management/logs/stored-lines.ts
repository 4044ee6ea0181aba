/** Selects the log lines that ended processes have left in a storage. */
import type { LogLine, MissingEvidence } from '../../../core/wire/index.ts'
import type { EarlierProcess } from '../evidence/earlier-processes.ts'
import type { StoredReading } from '../evidence/stored-evidence.ts'

export interface StoredPage extends EarlierProcess {
  readonly lines: readonly LogLine[]
  readonly omitted: number
}

export interface StoredPages {
  readonly pages: readonly StoredPage[]
  readonly missing: readonly MissingEvidence[]
}

export function storedPages(
  { contents, missing }: StoredReading,
  isWanted: (line: LogLine) => boolean,
  limit: number,
): StoredPages {
  const pages = contents.map(({ lines: all, process, right }) => {
    const forbidden = { node_id: process.node_id, node: process.name, what: 'lines' }
    if (right === 'traces')
      return { ...process, lines: [], omitted: 0, missing: [{ ...forbidden, reason: 'forbidden' }] }
    const lines = all.filter(isWanted)
    return { ...process, lines: lines.slice(-limit), omitted: Math.max(0, lines.length - limit) }
  })
  return { pages, missing }
}
