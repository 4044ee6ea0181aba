/**
 * A file with one line of JSON for each notification.
 *
 * It is opened anew for each, so that it may be moved away at any time, as log rotation does;
 * keeping it short is that one's business.
 */
import { constants } from 'node:fs'
import { appendFile } from 'node:fs/promises'
import { type AlertBackend, type AlertNotification, refused } from '../../telemetry/index.ts'

/**
 * As `a`, but a pipe that nobody reads fails at once: waiting for its reader would take a thread
 * away from the whole process.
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
      // A folder that is being moved and a disk that is full may be mended a moment later.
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
