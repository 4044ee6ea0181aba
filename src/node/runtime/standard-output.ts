/**
 * Standard output, for alerts that are printed: one for all nodes of the process, opened by the
 * first record.
 */
import { createStreamSink, type StreamSink } from './stream-sink.ts'

let output: StreamSink | undefined

/** Who prints nothing leaves standard output as it is. */
export const standardOutput: StreamSink = (record) => {
  output ??= createStreamSink(process.stdout)
  return output(record)
}
