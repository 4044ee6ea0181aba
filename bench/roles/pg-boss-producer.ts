/** Sends messages to pg-boss, with one call of `send` per message. */
import { PgBoss } from 'pg-boss'
import { producer } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

const boss = new PgBoss({
  connectionString: roleInput<{ readonly url: string }>().url,
  max: 10,
  supervise: false,
  schedule: false,
})
boss.on('error', (error) => console.error('pg-boss:', error))
await boss.start()
serveRole(producer((queue, message) => boss.send(queue, message)))
