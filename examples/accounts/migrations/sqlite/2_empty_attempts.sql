-- The session store counts attempts. The previous version still needs this table, so only a later
-- migration may drop it.
DELETE FROM attempts;
