import { Pool } from 'pg'

/** Makes the leases on triggers and the records of deployments older, as if time had passed. */
export async function ageDeployments(connectionString: string, ms: number): Promise<void> {
  const pool = new Pool({ connectionString, max: 1 })
  try {
    await pool.query(
      `UPDATE mpreg.pair SET expires = expires - $1 WHERE namespace LIKE '%/queue.triggers'`,
      [ms],
    )
    const { rows } = await pool.query<{ value: string }>(
      `SELECT value FROM mpreg.pair WHERE namespace LIKE '%/queue.deployments'`,
    )
    for (const { value } of rows) {
      const aged = value.replace(/(?<=Ms":)\d+/g, (time) => `${Number(time) - ms}`)
      await pool.query('UPDATE mpreg.pair SET value = $2 WHERE value = $1', [value, aged])
    }
  } finally {
    await pool.end()
  }
}
