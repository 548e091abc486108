import strftime from 'strftime';

/** The C locale's forms, where the package has others. */
const expansions: Readonly<Record<string, string>> = { '%c': '%a %b %e %T %Y', '%x': '%D', '%X': '%T' };

/** Local time in the format of `log.dateformat`. As in the C library, an unknown directive stays as it is. */
export function logTime(date: Date, format: string | undefined): string {
  if (format === undefined) return strftime('%F %T,%L', date);
  return format.replaceAll(/%[-_0]?[aAbBcCdDeFhHIjklmMnpPrRsStTuUwWxXyYzZ%]/g, (directive) =>
    directive === '%Z' ? zoneName(date) : strftime(expansions[directive] ?? directive, date),
  );
}

/** Each locale abbreviates only the zones of its own region. */
function zoneName(date: Date): string {
  for (const locale of ['en-US', 'en-GB', 'en-AU', 'en-IN', 'ja-JP']) {
    const name = / ([A-Z]{3,5})$/.exec(date.toLocaleDateString(locale, { timeZoneName: 'short' }))?.[1];
    if (name !== undefined) return name;
  }
  return strftime('%z', date);
}
