import { servingRoles, type RoleSettings, type SettingsByRole } from '../domain/role-settings.ts';
import { anything, child, optional, setting, valueAt, wrong, type Field } from './field.ts';
import { configLines, roleParameters } from './server-parameters.ts';

const subjects = { primary: 'a primary', replica: 'a standby', standby_leader: "a standby cluster's leader" };

/** Declares the keys in a section `postgresql`. `settingsByRole` reads them. */
export const roleKeys: Readonly<Record<string, Field<null>>> = Object.fromEntries(
  servingRoles.flatMap((role) => {
    const declared = (name: string, says: string, allowed: string): readonly [string, Field<null>] => [
      `${name}_${role}`,
      setting(`${says} on ${subjects[role]}`, anything, { allowed, fallback: null, isSecret: true }),
    ];
    return [
      declared('parameters', 'overrides individual `parameters`', 'an object: name → value'),
      declared('pg_hba', 'replaces `pg_hba`', 'a list of lines'),
      declared('pg_ident', 'replaces `pg_ident`', 'a list of lines'),
    ];
  }),
);

/** Reads a section `postgresql`, of the agent's file or of the cluster configuration. */
export const settingsByRole: Field<{ readonly byRole?: SettingsByRole }> = (section, place) => {
  const found: [string, RoleSettings][] = [];
  let flawed = false;
  for (const role of servingRoles) {
    const read = <T>(name: string, field: Field<T>): T | null | typeof wrong => {
      const key = `${name}_${role}`;
      return optional(field, null)(valueAt(section, [key]), { ...child(place, key), secret: true });
    };
    const parameters = read('parameters', roleParameters);
    const hba = read('pg_hba', configLines);
    const ident = read('pg_ident', configLines);
    if (parameters === wrong || hba === wrong || ident === wrong) flawed = true;
    else if ((parameters ?? hba ?? ident) !== null) found.push([role, { parameters, hba, ident }]);
  }
  if (flawed) return wrong;
  return found.length === 0 ? {} : { byRole: Object.fromEntries(found) };
};
