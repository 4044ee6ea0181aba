/**
 * Which calls a process has begun. It writes a line before each, so the others can tell after its
 * death which calls only waited in it. The file need not survive the machine, and is never
 * synchronised.
 *
 *     o TICKET INDEX FLOOR      a stream of numbered calls; none above FLOOR has begun so far
 *     INDEX SEQ                 the call runs here
 *     INDEX SEQ PROCESS NUMBER  the call was handed to another process, under that number
 *
 * A full journal becomes the older one, and the new one starts with the open streams. What the two
 * do not prove counts as begun.
 */
import { closeSync, openSync, readFileSync, renameSync, rmSync, writeSync } from 'node:fs'
import type { ProcessFiles } from '../machine-files.ts'

type JournalFiles = Pick<ProcessFiles, 'journal' | 'olderJournal'>

/** The calls of one client connection, or of one link from another process. */
export interface CallStream {
  readonly ticket: string
  readonly index: number
  /** The highest number that was written. */
  floor: number
}

export interface Handover {
  readonly processId: number
  readonly number: number
}

export type CallFate = 'not_begun' | 'maybe_begun' | Handover

/** Lines of calls in one file: about 200 kB. */
const LINES_MAX = 20_000

export class CallJournal {
  readonly #files: JournalFiles
  readonly #onFailure: (error: unknown) => void
  readonly #linesMax: number
  readonly #streams = new Set<CallStream>()
  /** Undefined: closed, or given up. */
  #descriptor: number | undefined
  /** Lines that wait for {@link flush}. */
  #handovers = ''
  #lines = 0
  #lastIndex = 0

  /** @param onFailure called once if the file can not be written; calls go on without it */
  constructor(files: JournalFiles, onFailure: (error: unknown) => void, linesMax = LINES_MAX) {
    this.#files = files
    this.#onFailure = onFailure
    this.#linesMax = linesMax
    this.#descriptor = openSync(files.journal, 'w')
  }

  openStream(ticket: string): CallStream {
    const stream = { ticket, index: ++this.#lastIndex, floor: 0 }
    this.#append(openingOf(stream))
    this.#streams.add(stream)
    return stream
  }

  closeStream(stream: CallStream): void {
    this.#streams.delete(stream)
  }

  begin(stream: CallStream, seq: number): void {
    this.#append(`${stream.index} ${seq}\n`)
    if (seq > stream.floor) stream.floor = seq
  }

  /** The call must not leave before {@link flush}. */
  handOver(stream: CallStream, seq: number, { number, processId }: Handover): void {
    this.#handovers += `${stream.index} ${seq} ${processId} ${number}\n`
    this.#lines++
    if (seq > stream.floor) stream.floor = seq
  }

  /**
   * Writes the handovers together: a write costs more than all else that the machine adds to a
   * call.
   */
  flush(): void {
    if (this.#handovers === '') return
    this.#append(this.#handovers)
    this.#handovers = ''
  }

  /** For a process that begins no more calls. */
  close(): void {
    if (this.#descriptor !== undefined) closeSync(this.#descriptor)
    this.#descriptor = undefined
  }

  #append(line: string): void {
    if (this.#descriptor === undefined) return
    try {
      if (++this.#lines > this.#linesMax) this.#rotate()
      this.#write(line)
    } catch (error) {
      // An incomplete journal would deny calls that have run.
      this.close()
      rmSync(this.#files.olderJournal, { force: true })
      rmSync(this.#files.journal, { force: true })
      this.#onFailure(error)
    }
  }

  #rotate(): void {
    this.close()
    renameSync(this.#files.journal, this.#files.olderJournal)
    this.#descriptor = openSync(this.#files.journal, 'w')
    this.#lines = 1
    this.#write(Array.from(this.#streams, openingOf).join(''))
  }

  #write(text: string): void {
    if (writeSync(this.#descriptor as number, text) < text.length)
      throw new Error('the disk is full')
  }
}

function openingOf({ floor, index, ticket }: CallStream): string {
  return `o ${ticket} ${index} ${floor}\n`
}

/**
 * Reads the journal of a process that begins no more calls of the streams that will be asked about.
 */
export function readJournal(files: JournalFiles): (ticket: string, seq: number) => CallFate {
  const streams = new Map<string, { readonly index: string; readonly floor: number }>()
  const calls = new Map<string, CallFate>()
  // The newer one first: if the process starts another meanwhile, lines are read twice rather than
  // missed.
  const newer = textOf(files.journal)
  const older = textOf(files.olderJournal)
  if (newer === undefined || older === undefined) return () => 'maybe_begun'
  for (const line of `${older}${newer}`.split('\n')) {
    const [first, second = '', third, fourth] = line.split(' ')
    if (first !== 'o') {
      const handover = { processId: Number(third), number: Number(fourth) }
      calls.set(`${first} ${second}`, fourth === undefined ? 'maybe_begun' : handover)
    } else if (!streams.has(second))
      streams.set(second, { index: `${third}`, floor: Number(fourth) })
  }
  return (ticket, seq) => {
    const stream = streams.get(ticket)
    if (stream === undefined) return 'maybe_begun'
    return calls.get(`${stream.index} ${seq}`) ?? (seq > stream.floor ? 'not_begun' : 'maybe_begun')
  }
}

/** Whole lines only. Undefined: the file is there, and can not be read. */
function textOf(file: string): string | undefined {
  try {
    const text = readFileSync(file, 'latin1')
    return text.slice(0, text.lastIndexOf('\n') + 1)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? '' : undefined
  }
}
