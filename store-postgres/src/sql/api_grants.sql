(
            SELECT pg_class.oid::regclass AS relation, relowner, grantee, privilege_type
            FROM pg_class, aclexplode(relacl) JOIN pg_roles ON pg_roles.oid = grantee
            WHERE rolname IN ('anon', 'anonymous', 'authenticated') AND grantee <> relowner
                AND (NOT rolcanlogin OR to_regrole('neon_superuser') IS NOT NULL)
                AND pg_class.oid IN (
                    to_regclass('{records}'), to_regclass('{fences}'),
                    to_regclass('{meta}'), to_regclass('{list}')
                )
        ) AS api_grants
