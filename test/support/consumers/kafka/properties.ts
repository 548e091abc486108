// Java's properties files, without escapes and continuation lines.

export type Properties = Readonly<Record<string, string>>;

export function parseProperties(text: string): Properties {
  const lines = [...text.matchAll(/^([^#\s=]+)=(.*)$/gm)];
  return Object.fromEntries(lines.map(([, name = '', value = '']) => [name, value]));
}

export function formatProperties(properties: Properties): string {
  return Object.entries(properties)
    .map(([name, value]) => `${name}=${value}\n`)
    .join('');
}
