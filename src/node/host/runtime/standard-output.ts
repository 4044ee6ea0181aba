/**
 * The sink for alerts that are printed to standard output. All nodes in the process share it, and
 * it is created for the first record.
 */
import { createStreamSink, type StreamSink } from './stream-sink.ts'

let output: StreamSink | undefined

/** Standard output is left untouched until something is printed. */
export const standardOutput: StreamSink = (record) => {
  output ??= createStreamSink(process.stdout)
  return output(record)
}
