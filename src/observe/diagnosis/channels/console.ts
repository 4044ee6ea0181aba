/** The console alert channel, which prints each alert as a framed block. */
import { printable } from '../../../core/base/index.ts'
import {
  type AlertBackend,
  type AlertNotification,
  refused,
} from '../../../core/telemetry/index.ts'

const WIDTH = 72

/**
 * Creates the console backend.
 * @param print Writes text unchanged, and returns false if the write failed.
 */
export function createConsoleBackend(print: (record: string) => boolean): AlertBackend {
  return {
    send(notification) {
      const isPrinted = print(consoleBlock(notification))
      return Promise.resolve(
        isPrinted ? PRINTED : refused('standard output has no reader, or its disk is full'),
      )
    },
  }
}

const PRINTED = { success: true, code: 200, message: null, retriable: false } as const

function consoleBlock({ channel_id, subject, body }: AlertNotification): string {
  const rule = '='.repeat(WIDTH)
  return [
    rule,
    `ALERT NOTIFICATION [${channel_id}]`,
    subject,
    '-'.repeat(WIDTH),
    ...body.split('\n'),
    rule,
  ]
    .map((line) => printable(line, Number.POSITIVE_INFINITY))
    .join('\n')
}
