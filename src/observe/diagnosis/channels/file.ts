/**
 * The file alert channel, which appends one line of JSON per notification.
 *
 * The file is reopened for every notification, so it can be moved away at any time, as log rotation
 * does. Limiting its size is left to log rotation.
 */
import { constants } from 'node:fs'
import { appendFile } from 'node:fs/promises'
import {
  type AlertBackend,
  type AlertNotification,
  refused,
} from '../../../core/telemetry/index.ts'

/**
 * Like the `a` flag, but non-blocking, so that opening a pipe without a reader fails immediately.
 * Waiting for a reader would block a thread that the whole process shares.
 */
const APPENDING =
  constants.O_APPEND | constants.O_CREAT | constants.O_WRONLY | (constants.O_NONBLOCK ?? 0)

export const fileBackend: AlertBackend = {
  async send(notification, { path }) {
    if (typeof path !== 'string' || path === '') return refused('path is required')
    try {
      await appendFile(path, `${JSON.stringify(fileRecord(notification))}\n`, { flag: APPENDING })
      return { success: true, code: null, message: null, retriable: false }
    } catch (error) {
      // The error is retriable, because a directory that is being moved or a full disk may be fine
      // a moment later.
      return { success: false, code: null, message: (error as Error).message, retriable: true }
    }
  },
}

function fileRecord({
  channel_id,
  node,
  action,
  alert,
  aggregate,
  subject,
  body,
}: AlertNotification): unknown {
  return {
    channel_id,
    action,
    ...alert,
    ...(node && { reported_by: node }),
    subject,
    body,
    ...(aggregate !== null && { aggregate }),
  }
}
