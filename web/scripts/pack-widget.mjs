// Packs a new version of the widget's package into npm/releases. `--check` verifies that it matches the sources.
// Invariant: a packed version never changes or disappears, because lock files hold its URL and hash.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { gunzipSync } from 'node:zlib'

const PACKAGE = resolve(import.meta.dirname, '../npm')
const INTEGRITY = join(PACKAGE, 'releases/integrity.json')
const { version, files } = JSON.parse(readFileSync(join(PACKAGE, 'package.json'), 'utf8'))
const name = `everdesk-widget-${version}.tgz`
const release = join(PACKAGE, 'releases', name)

/** Packs a copy without README.md, which npm would always add, so that editing the guide needs no new version. */
function pack() {
  const folder = mkdtempSync(join(tmpdir(), 'everdesk-widget-'))
  try {
    for (const file of ['package.json', ...files]) cpSync(join(PACKAGE, file), join(folder, file), { recursive: true })
    cpSync(join(PACKAGE, '../../LICENSE'), join(folder, 'LICENSE'))
    const flags = ['--offline', '--no-update-notifier', '--loglevel=error', `--cache=${join(folder, '.cache')}`]
    execFileSync('npm', ['pack', ...flags], { cwd: folder })
    return readFileSync(join(folder, name))
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

function fail(message) {
  console.error(message)
  process.exitCode = 1
}

const integrity = JSON.parse(readFileSync(INTEGRITY, 'utf8'))
const tarball = pack()
if (name in integrity) {
  // The archives are compared uncompressed, because versions of zlib may compress differently.
  if (!gunzipSync(tarball).equals(gunzipSync(readFileSync(release)))) {
    fail(`web/npm differs from ${name}; raise the version in web/npm/package.json and run \`make web\``)
  }
} else if (process.argv.includes('--check')) {
  fail(`${name} is not packed; run \`make web\` and commit it`)
} else {
  writeFileSync(release, tarball)
  integrity[name] = `sha512-${createHash('sha512').update(tarball).digest('base64')}`
  writeFileSync(INTEGRITY, `${JSON.stringify(integrity, null, 2)}\n`)
}
