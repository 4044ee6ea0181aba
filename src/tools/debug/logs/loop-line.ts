/** The line that the dial scheduler writes for each of its rounds (`[DIAG_PEER_DIAL] … loop …`). */
import { copiedText } from '../../../core/base/index.ts'
import { type DiagnosticLine, numberIn, writerOf } from './diagnostic-line.ts'

export interface LoopLine {
  readonly at: string
  readonly node: string
  readonly name: string
  /** The number of candidate peers. */
  readonly targets: number
  readonly desired_connected: number
  readonly connected: number
  readonly connected_ratio: number
  readonly discovery_ratio: number
  /** The number of candidates that are not connected and may be dialled now. */
  readonly due: number
  /** The number of due candidates that are dialled in this round. */
  readonly selected: number
  readonly parallelism: number
}

/** Parses the dial scheduler's loop line. Returns undefined for any other line. */
export function loopLine(line: DiagnosticLine): LoopLine | undefined {
  if (line.channel !== 'PEER_DIAL' || !line.words.includes('loop')) return undefined
  return {
    at: copiedText(line.at),
    node: copiedText(line.fields.get('node') ?? ''),
    name: writerOf(line),
    targets: numberIn(line, 'targets'),
    desired_connected: numberIn(line, 'desired_connected'),
    connected: numberIn(line, 'connected'),
    connected_ratio: numberIn(line, 'connected_ratio'),
    discovery_ratio: numberIn(line, 'discovery_ratio'),
    due: numberIn(line, 'due'),
    selected: numberIn(line, 'selected'),
    parallelism: numberIn(line, 'parallelism'),
  }
}
